"""The tests of earlier releases that rely on something that docs/api.md does not promise.

The only valid reasons are wording, internals, a wrong result, and an addition such as a new JSON key. Any other failure
is a broken promise. Prefer an edit to leaving a test out, because the rest of the test then still runs.
"""

from typing import NamedTuple


class Edit(NamedTuple):
    file: str
    old: str
    new: str
    reason: str


_TUNING = "Internals: a constant for tuning has moved, and only functions and classes are promised."
_PRIVATE = "Internals: it replaces a private method, which has moved."
_CLOCK = "Internals: its fake clock advances with each reading, so it depends on how often the server reads the clock."
_STORES_WITHOUT_SCHEMA = Edit(
    "query/edits/test_writer.py",
    "\n    connected = ",
    "\n    schema = None\n    connected = ",
    "Internals: the daemons' writer is not in promised.txt, and these mocks have only a part of the protocol `Store`.",
)
_NEW_PROMPT_COMMANDS = Edit(
    "lab/test_docs.py",
    "for name in COMMANDS)",
    'for name in COMMANDS.keys() - {"remove", "migrate", "drain", "problems", "preview", "doctor"})',
    "An addition: that release's manual cannot list the prompt's later commands.",
)
_PING_TIME = "A wrong result: the real ping does not count the wait for replies that never come."
_PING_TIMES = (
    Edit("lab/test_ping.py", "time 2025ms", "time 2001ms", _PING_TIME),
    Edit("lab/test_ping.py", "time 10000ms", "time 0ms", _PING_TIME),
)
_RUN_ON = Edit("cli/test_problems.py", '"fix": ', '"run_on": "", "fix": ', "An addition: the JSON has one more key.")
_MOVED_CLIENT = Edit(
    "cli/test_launchers.py",
    "programs.client.ctl_client",
    "command_io.ctl_client",
    "Internals: the old name of this module still works, but it loads more modules than the commands do.",
)
_READ_ONLY_LOCK = Edit(
    "ovsdb/test_large_messages.py",
    '(("lock",), ANYBODY, True,',
    "((), ANYBODY, True,",
    "A wrong result: a client of a read-only remote got a lock, which upstream refuses.",
)
_LEAN = Edit(
    "cli/test_launchers.py",
    '"-I", "-S", "-c"',
    '"-I", "-S", "-X", "pyovn_lean", "-c"',
    "Internals: it imitates the launcher of short commands, which now passes one more option.",
)
_LEAN_TEMPLATE = Edit(
    "cli/test_launchers.py",
    '"launcher.sh").read_text()',
    '"launcher.sh").read_text().replace(" -I -S ", " -I -S -X pyovn_lean ")',
    "Internals: it installs its own release's launcher without the libraries, which needs that option.",
)
_COPY_MESSAGES = Edit(
    "openflow/test_message_codec.py",
    "tried == FORMS.keys()",
    'tried == {kind for kind in FORMS if not kind.__module__.endswith("connection_records")}',
    "An addition: there are four more messages, for copies of connections.",
)
_OUTGOING_TLS = Edit(
    "cli/test_without_effect.py",
    "accepted - idle(program.name) if",
    'accepted - idle(program.name) if not name.startswith("outgoing-") and',
    "Internals: it searches the source for the names of options, but these new ones are read by their fields.",
)
_SINCE_26_3_12 = (_READ_ONLY_LOCK, _LEAN, _LEAN_TEMPLATE, _NEW_PROMPT_COMMANDS, _COPY_MESSAGES, _OUTGOING_TLS)

EDITS = {
    "26.3.11": _SINCE_26_3_12,
    "26.3.10": (
        *_PING_TIMES,
        _RUN_ON,
        _MOVED_CLIENT,
        _STORES_WITHOUT_SCHEMA,
        *_SINCE_26_3_12,
        Edit(
            "schemas/test_keys_in_sources.py",
            "diagnostics/reach",
            "diagnostics/engine/reach",
            "Internals: it reads the source files of a directory that has moved.",
        ),
        Edit("lab/test_sockets.py", "ovn._switch_of", "ovn.registry.switch_of", _PRIVATE),
        Edit("lab/test_sockets.py", 'ovn, "_switch_of"', 'ovn.registry, "switch_of"', _PRIVATE),
    ),
    "26.3.9": (
        *_PING_TIMES,
        _RUN_ON,
        _MOVED_CLIENT,
        _STORES_WITHOUT_SCHEMA,
        *_SINCE_26_3_12,
        Edit("ovsdb/test_crowd.py", "server import DOWNLOAD_S", "scheduler import DOWNLOAD_S", _TUNING),
        Edit("ovsdb/test_overloaded_server.py", "server import SHARE_NS", "scheduler import SHARE_NS", _TUNING),
        Edit("ovsdb/test_server.py", "server import ENOUGH", "scheduler import MAX_OUTPUT_BYTES as ENOUGH", _TUNING),
        Edit("query/test_cell.py", "DIRTY, FEW,", "DIRTY, MAX_TUPLE_READERS as FEW,", _TUNING),
        Edit("ovsdb/test_crowd.py", "len(left) > 4", "len(left) > 3", _CLOCK),
        Edit("ovsdb/test_overloaded_server.py", "SHARE_NS * 2 // 3", "SHARE_NS", _CLOCK),
        Edit(
            "cli/beside.py",
            'if method == "monitor":',
            'if method == "list_watched": raise ServerError("unknown method")\n        if method == "monitor":',
            "Internals: this mock of a server takes an unknown method for a transaction, which no server does.",
        ),
        Edit(
            "cli/test_problems.py",
            '"fix": ',
            '"guesses": [], "blanks": [], "fix": ',
            "An addition: the JSON has two more keys.",
        ),
        Edit(
            "lab/test_prompt.py",
            'complete("vm") == [',
            'complete("vm") == ["vm", ',
            "An addition: the prompt has the command `vm`.",
        ),
        Edit(
            "schemas/test_schemas.py",
            "table.__doc__.endswith",
            "table.__doc__.rstrip().endswith",
            "Wording: a docstring now ends with a line break.",
        ),
    ),
}
"""For each release, the replacements in its files below `tests/`."""

_FIRST_LINE = 'Wording: a yes without a packet now begins with "the configuration lets".'

LEFT_OUT = {
    "26.3.10": {
        **{
            f"docs/test_examples.py::test_page_shows_real_output[docs/reference/{page}.md]": _FIRST_LINE
            for page in ("answers", "outside", "why")
        },
        "docs/test_examples.py::test_undo_that_the_history_guide_finds_restores_the_connection": _FIRST_LINE,
        "docs/test_network_guides.py::test_acl_guide_can_be_typed_into_the_lab_and_its_check_notices_a_hole": (
            _FIRST_LINE
        ),
    },
    "26.3.9": {
        "docs/test_network_guides.py::test_outside_page_goes_from_unknown_to_yes": _FIRST_LINE,
        "api/test_listing.py::test_version_option_prints_the_package_version_and_the_git_commit": (
            "Wording: `pyovn --version` now begins with pyovn's own version."
        ),
        "docs/test_examples.py::test_troubleshooting_guide_shows_real_output": (
            "Wording: `problems` now labels guesses, and describes an unbound port in other words."
        ),
        "lab/test_fixture.py::test_lab_sockets_can_be_stopped_after_their_thread_has_ended": (
            "Internals: it constructs `LabSockets` itself."
        ),
        "cli/test_problems.py::test_problems_reports_an_unbound_port_only_with_the_matching_southbound_database": (
            "Wording: `problems` describes an unbound port in other words."
        ),
        "ovsdb/test_crowd.py::test_history_does_not_keep_thousands_of_versions_of_a_large_set": (
            "Internals: it lowers a constant, but another one now limits the history's size in bytes."
        ),
    },
}
"""For each release, the tests that do not run, with the reasons."""
