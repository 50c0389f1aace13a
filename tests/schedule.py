"""Which tests `make test` leaves to `make test-long`, and the order in which the workers take files."""

LONG = (
    "tests/diagnostics/why/test_preview.py::test_frames_change_only",
    "tests/cli/test_wrong.py",
    "tests/cli/containers/test_plugin.py::test_gc_cleans_up_after",
    "tests/integration/test_ctl_commands.py",
    "tests/vswitch/test_forwarding.py::test_forwarding_equals",
    "tests/vswitch/test_mirrors.py::test_mirroring_equals",
)
"""Beginnings of tests' names. Tests that are marked both `integration` and `slow` are long, too, except these:"""
WHOLE_NETWORKS = (
    "tests/integration/test_getting_started.py",
    "tests/integration/test_two_hosts.py::test_network_works_with_only",
)
FIRST_SEEDS = {
    "tests/histories/test_cloud.py": 1,
    "tests/histories/test_compiler.py": 16,
    "tests/histories/test_databases.py": 50,
    "tests/diagnostics/reach/test_clouds.py": 1,
}
"""Histories of later seeds are long."""

HEAVY = ("tests/integration/", "tests/histories/", "tests/diagnostics/", "tests/cli/", "tests/api/", "tests/northd/", "tests/lab/")
"""Folders with files that take long. They come first, so that both workers end together on short files."""


def is_long(item):
    """Whether a test belongs to `make test-long`."""
    file = item.nodeid.partition("::")[0]
    if file in FIRST_SEEDS and "seed" in item.fixturenames:
        return item.callspec.params["seed"] >= FIRST_SEEDS[file]
    is_network = item.get_closest_marker("integration") and item.get_closest_marker("slow")
    return item.nodeid.startswith(LONG) or bool(is_network and not item.nodeid.startswith(WHOLE_NETWORKS))


def rank(item):
    """The key by which tests are sorted; it is the same for all tests of a file."""
    return next((place for place, folder in enumerate(HEAVY) if item.nodeid.startswith(folder)), len(HEAVY))
