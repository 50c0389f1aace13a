"""Which tests belong to `make quick`, `make test` and `make test-long`, and the order in which the workers take files."""

from collections import defaultdict
from pathlib import Path
from statistics import fmean

LONG = (
    "tests/cli/containers/test_concurrency.py",
    "tests/cli/containers/test_plugin.py::test_cni_gc_cleans_up_after",
    "tests/cli/test_ovsdb_server_models.py",
    "tests/cli/test_wrong.py",
    "tests/controller/test_hostile.py",
    "tests/controller/test_nonsense.py",
    "tests/diagnostics/observe/test_observe.py",
    "tests/diagnostics/reach/test_lab.py",
    "tests/diagnostics/why/test_across_hosts.py",
    "tests/diagnostics/why/test_forging.py",
    "tests/diagnostics/why/test_mistakes.py",
    "tests/diagnostics/why/test_preview.py::test_frames_change_only",
    "tests/diagnostics/why/test_processes.py",
    "tests/histories/test_cloud.py",
    "tests/integration/test_ctl_commands.py",
    "tests/integration/test_ovn_ctl.py",
    "tests/integration/test_safe_restarts.py",
    "tests/integration/test_saved_flows.py",
    "tests/lab/test_agreement.py",
    "tests/lab/test_like_bash.py",
    "tests/programs/test_invitations.py",
    "tests/programs/test_revocation_and_renewal.py",
    "tests/vswitch/datapath/python/test_exact_match.py",
    "tests/vswitch/datapath/python/test_firewalls.py",
    "tests/vswitch/datapath/python/test_ovn_features.py",
    "tests/vswitch/test_forwarding.py::test_forwarding_matches_upstream",
    "tests/vswitch/test_megaflow_histories.py",
    "tests/vswitch/test_mirrors.py::test_mirroring_matches_upstream",
    "tests/vswitch/test_spanning_trees.py",
)
"""The prefixes of the ids of long tests. Tests that are marked both `integration` and `slow` are long too, except those in
`WHOLE_NETWORKS`.
"""
WHOLE_NETWORKS = (
    "tests/integration/test_getting_started.py",
    "tests/integration/test_two_hosts.py::test_vms_communicate_with_only_pyovn",
)
FIRST_SEEDS = {
    "tests/histories/test_compiler.py": 4,
    "tests/histories/test_databases.py": 10,
    "tests/diagnostics/reach/test_clouds.py": 1,
}
"""For each file of seeded tests, the number of seeds that `make test` runs. The later seeds belong to `make test-long`."""

HEAVY = ("tests/integration/", "tests/histories/", "tests/diagnostics/", "tests/cli/", "tests/api/", "tests/northd/", "tests/lab/")
"""The directories with long-running test files. They run first, so that both pytest-xdist workers finish at about the same time, on
short files.
"""

NOT_QUICK = Path(__file__).with_name("not_quick.txt")
"""The test functions of `make test` whose cases take more than `QUICK_S` on average. `make record-quick` writes it."""
QUICK_S = 0.05


def function_of(test_id):
    return test_id.partition("[")[0]


def record_not_quick(reports):
    seconds = defaultdict(lambda: defaultdict(float))
    for report in reports:
        seconds[function_of(report.nodeid)][report.nodeid] += report.duration
    NOT_QUICK.write_text("".join(f"{name}\n" for name, cases in sorted(seconds.items()) if fmean(cases.values()) > QUICK_S))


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
