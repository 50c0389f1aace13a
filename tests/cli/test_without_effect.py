"""Every accepted option or command either has an effect, or is listed in the table of ignored ones."""

import re
from functools import cache
from pathlib import Path

import pytest

import pyovn
from pyovn.cli import without_effect
from pyovn.cli.services import ovn, ovs
from pyovn.cli.services.settings import Folders, ovn_defaults, ovs_defaults, parse
from pyovn.core.tls_settings import TlsSettings
from pyovn.daemons.real.program import help_text, shared_options
from pyovn.manual import compatibility
from pyovn.manual.programs import DAEMONS
from tests.runtime.processes import Place

PLACE = Folders("/run/x", "/var/x", "/log/x", "/etc/x")
TLS_OPTIONS = {name.replace("_", "-") for name in TlsSettings.__dataclass_fields__}
"""These options are read by the names of their fields."""


def idle(program):
    return {option.name for option in without_effect.options(program)}


@cache
def source():
    """The text of all source files, with the declarations of options removed."""
    return re.sub(
        r'Option\(\s*"[\w-]+"', "", "".join(file.read_text() for file in Path(pyovn.__file__).parent.rglob("*.py"))
    )


@pytest.mark.parametrize("program", DAEMONS, ids=lambda program: program.name)
def test_each_daemon_option_is_used_in_the_source_or_documented_as_ignored(program):
    accepted = {option.name for group in (program.options, *shared_options(program).values()) for option in group}
    assert idle(program.name) <= accepted
    assert not [name for name in accepted - idle(program.name) - TLS_OPTIONS if f'"{name}"' not in source()]
    for name in idle(program.name):
        assert re.search(rf"--{name}\S*\s+has no effect", help_text(program, {}))


def ovn_daemons(settings):
    programs = (ovn.northd, ovn.interconnect, ovn.controller, ovn.controller_vtep)
    return [*(ovn.server(name, settings) for name in ovn.SCHEMAS), *(program(settings, PLACE) for program in programs)]


def ovs_daemons(settings):
    return [ovs.server(settings, PLACE), ovs.switch(settings, PLACE), ovs.ipsec_monitor(settings, PLACE)]


def modes(*options):
    """These ovn-ctl options, repeated with the prefix of each database server."""
    return [f"--db-{name}-{option}" for name in ovn.SCHEMAS for option in options]


OVN_MODES = [
    modes("create-insecure-remote=yes", "sync-from-addr=a"),
    modes("cluster-local-addr=a"),
    modes("cluster-local-addr=a", "cluster-remote-addr=b"),
]
OVN_OWN = {"ovn-manage-ovsdb", *(f"db-{name}-probe-interval-to-active" for name in ("nb", "sb", "ic-nb", "ic-sb"))}
OVS_OWN = {
    *("system-id", "system-type", "system-version", "external-id", "full-hostname", "record-hostname"),
    *("ovsdb-server", "ovs-vswitchd", "delete-bridges", "delete-transient-ports", "protocol", "sport", "dport"),
}
"""The options that control the actions of ovn-ctl or ovs-ctl itself, and so do not change any daemon's command line."""


@pytest.mark.parametrize(
    ("program", "defaults", "daemons", "bases", "own"),
    [
        ("ovn-ctl", ovn_defaults(PLACE, PLACE), ovn_daemons, OVN_MODES, OVN_OWN),
        ("ovs-ctl", ovs_defaults(PLACE), ovs_daemons, [[]], OVS_OWN),
    ],
    ids=["ovn-ctl", "ovs-ctl"],
)
def test_each_option_of_ovn_ctl_and_ovs_ctl_changes_how_a_daemon_is_started(program, defaults, daemons, bases, own):
    def matters(name):
        tries = ((base, f"--{name}={value}") for base in bases for value in ("yes", "no"))
        return any(daemons(parse([*base, word], defaults)) != daemons(parse(base, defaults)) for base, word in tries)

    assert {name for name in defaults if not matters(name)} == own | (idle(program) & defaults.keys())


def test_ovs_ctl_reports_ignored_options(tmp_path):
    done = Place(tmp_path).run("ovs-ctl", "--no-mlockall", "--ulimit-core=5", "version")
    assert done.returncode == 0
    assert re.findall(r"ovs-ctl: (\S+) has no effect: \w", done.stderr) == ["--mlockall", "--ulimit-core"]


def test_daemon_logs_ignored_options_and_does_not_echo_their_values(tmp_path):
    place = Place(tmp_path)
    assert place.start("ovn-northd", "--n-threads=4").returncode == 0
    assert place.appctl("parallel-build/set-n-threads", "4", target="ovn-northd") == ""
    assert place.appctl("parallel-build/get-n-threads", target="ovn-northd") == "1\n"
    assert re.search(r"set-n-threads +N_THREADS \(no effect\)", place.appctl("list-commands", target="ovn-northd"))
    now, most = map(
        int,
        re.fullmatch(
            r"resident-KB:(\d+) peak-resident-KB:(\d+)\n", place.appctl("memory/show", target="ovn-northd")
        ).groups(),
    )
    assert 0 < now <= most
    place.end()
    log = (tmp_path / "ovn-northd.log").read_text()
    assert (
        "|--n-threads has no effect: ovn-northd" in log
        and "|parallel-build/set-n-threads has no effect: ovn-northd" in log
    )


def test_manual_lists_the_options_without_effect():
    entries = [part for part in compatibility.page().parts if hasattr(part, "note")]
    for row in without_effect.TABLE:
        assert any(
            row.usages[0] in entry.name and row.reason in entry.text and row.programs[0] in entry.note
            for entry in entries
        )
