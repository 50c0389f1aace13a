"""The daemon command lines and systemd units that ovn-ctl and ovs-ctl derive from their options."""

import re

import pytest

from pyovn.cli.services import ovn, ovs
from pyovn.cli.services.settings import Folders, ovn_defaults, ovs_defaults, parse
from pyovn.cli.services.units import MEMBERS, options_in, units, with_options
from pyovn.services.systemd import install_units

PLACE = Folders("/run/x", "/var/x", "/log/x", "/etc/x")


def ovn_settings(*words):
    """The settings of an ovn-ctl command line."""
    return parse(words, ovn_defaults(PLACE, PLACE))


def test_options_are_parsed_as_values_or_flags():
    settings = ovn_settings(
        "--db-nb-port=7", "start_northd", "--no-monitor", "--ovn-nb-log", "--foo=1", "--", "--dry-run"
    )
    assert settings["db-nb-port"] == "7"
    assert not settings.is_on("monitor")
    assert settings.words == ("start_northd",)
    assert settings.extra == ("--dry-run",)
    assert settings.unknown == ("--ovn-nb-log", "--foo=1")


SERVERS = [
    # ovn-ctl options, and arguments that the server's command line must then contain.
    (
        (),
        {
            "--remote=punix:/run/x/ovnnb_db.sock",
            "--remote=db:OVN_Northbound,NB_Global,connections",
            "/var/x/ovnnb_db.db",
        },
    ),
    ((), {"--detach", "--monitor"}),
    (("--db-nb-create-insecure-remote=yes", "--db-nb-addr=10.0.0.1"), {"--remote=ptcp:6641:10.0.0.1"}),
    (("--ovn-nb-db-ssl-key=/k",), {"--private-key=/k", "--certificate=db:OVN_Northbound,SSL,certificate"}),
    (("--db-nb-sync-from-addr=10.0.0.2",), {"--sync-from=tcp:10.0.0.2:6641"}),
    (("--db-nb-config-file=/c",), {"--config-file=/c"}),
    (("--db-nb-cluster-local-addr=10.0.0.1",), {"/usr/sbin/ovsdb-server"}),
]


@pytest.mark.parametrize(("options", "words"), SERVERS)
def test_ovn_ctl_options_become_the_corresponding_ovsdb_server_arguments(options, words):
    assert words <= set(ovn.server("nb", ovn_settings(*options)).command)


def test_first_cluster_member_creates_the_cluster_and_a_later_member_joins_it():
    first = ovn.server("sb", ovn_settings("--db-sb-cluster-local-addr=10.0.0.1", "--db-sb-election-timer=2000"))
    create = ("create-cluster", "/var/x/ovnsb_db.db", "/usr/share/pyovn/ovn-sb.ovsschema", "tcp:10.0.0.1:6644")
    assert first.file.cluster == ("--election-timer=2000", *create)
    assert first.init
    second = ovn.server(
        "sb", ovn_settings("--db-sb-cluster-local-addr=10.0.0.2", "--db-sb-cluster-remote-addr=10.0.0.1")
    )
    assert second.file.cluster == (
        "join-cluster",
        "/var/x/ovnsb_db.db",
        "OVN_Southbound",
        "tcp:10.0.0.2:6644",
        "tcp:10.0.0.1:6644",
    )
    assert not second.init


@pytest.mark.parametrize("address", ["fd00::1", "[fd00::1]"])
def test_database_options_accept_an_ipv6_address_with_or_without_brackets(address):
    member = ovn.server(
        "sb", ovn_settings("--db-sb-cluster-local-addr=fd00::2", f"--db-sb-cluster-remote-addr={address}")
    )
    assert member.file.cluster[-2:] == ("tcp:[fd00::2]:6644", "tcp:[fd00::1]:6644")
    options = f"--db-sb-sync-from-addr={address}", f"--db-sb-addr={address}", "--db-sb-create-insecure-remote=yes"
    assert {"--sync-from=tcp:[fd00::1]:6642", "--remote=ptcp:6642:[fd00::1]"} <= set(
        ovn.server("sb", ovn_settings(*options)).command
    )


def test_northd_and_controller_get_their_database_remotes():
    settings = ovn_settings("--ovn-northd-nb-db=tcp:10.0.0.1:6641", "--ovn-controller-system-id=h1")
    assert {"--ovnnb-db=tcp:10.0.0.1:6641", "--ovnsb-db=unix:/run/x/ovnsb_db.sock"} <= set(
        ovn.northd(settings, PLACE).command
    )
    assert "--ovnnb-db=ssl:a:1" in ovn.northd(settings, PLACE, "--ovnnb-db=ssl:a:1 --ovnsb-db=ssl:a:2\n").command
    assert ovn.controller(settings, PLACE).command[:4] == ("ovn-controller", "unix:/run/x/db.sock", "-n", "h1")
    assert "--no-self-confinement" in ovs.switch(parse(("--no-self-confinement",), ovs_defaults(PLACE)), PLACE).command
    assert ovs.switch(parse((), ovs_defaults(PLACE)), PLACE).command[:2] == ("ovs-vswitchd", "unix:/run/x/db.sock")


def test_each_daemon_has_a_unit_that_restarts_it():
    found = dict(units("/opt/bin"))
    for name, member in MEMBERS.items():
        text = found[f"{name}.service"]
        assert "ExecStart=/opt/bin/ov" in text and "ExecStop=/opt/bin/ov" in text
        assert "Restart=on-failure" in text and "WatchdogSec=" in text
        assert f"{name}.service" in re.search("Wants=.*", found[f"{member.group}.service"])[0]
        assert ("Before=network.target" in text) == (member.group == "openvswitch-switch")
    assert {"openvswitch-switch.service", "ovn-central.service", "ovn-host.service"} <= found.keys()


def test_units_of_a_relay_can_be_installed_without_those_that_would_hide_upstreams(tmp_path):
    written = install_units(tmp_path, only_group="ovn-relay")
    assert sorted(tmp_path.iterdir()) == sorted(written)
    assert [file.stem for file in written] == ["ovn-relay", "ovn-ovsdb-server-sb-relay"]


def test_new_options_replace_the_old_ones_in_a_units_options_file_and_are_quoted():
    text = with_options("# mine\nOVN_CTL_OPTS=--old\n", "ovn-central", ["--rotate=yes", "--ovn-nb-log=-va -vb"])
    assert text == '# mine\nOVN_CTL_OPTS="--rotate=yes \\"--ovn-nb-log=-va -vb\\""\n'


@pytest.mark.parametrize(
    ("text", "options"),
    [
        (
            with_options("", "ovn-central", ["--rotate=yes", "--ovn-nb-log=-va -vb"]),
            ["--rotate=yes", "--ovn-nb-log=-va -vb"],
        ),
        ("OVN_CTL_OPTS=--old\n OVN_CTL_OPTS='--a=1 \\\n  --b'\n#OVN_CTL_OPTS=--c\n", ["--a=1", "--b"]),
        ("OVN_CTL_OPTS='--a\n", []),
        ('OVN_CTL_OPTS = "--a=1\n--b"\n', ["--a=1", "--b"]),
        ("OVN_CTL_OPTS=--old\nOVN_CTL_OPTS\t= --a --b \n", ["--a", "--b"]),
        ('# it\'s ours\nOVN_CTL_OPTS="\n  --a=1\n  --b\n"\n', ["--a=1", "--b"]),
        ("", []),
    ],
)
def test_options_are_parsed_from_a_units_options_file(text, options):
    assert options_in(text, "ovn-central") == options


def test_new_options_replace_all_lines_of_a_quoted_value():
    assert (
        with_options('OVN_CTL_OPTS="\n  --old\n"\nOTHER=1', "ovn-central", ["--new"])
        == 'OTHER=1\nOVN_CTL_OPTS="--new"\n'
    )


def test_podman_restarts_containers_only_after_the_daemons_have_started():
    texts = dict(units("/opt/bin"))
    for group in ("ovn-central", "ovn-host"):
        assert "\nBefore=podman-restart.service\n" in texts[f"{group}.service"]


def test_stopping_a_group_waits_for_its_daemons_in_reverse_order():
    def stop_commands(unit):
        return re.findall(r"^ExecStop=-?(.*)", dict(units("/opt/bin"))[f"{unit}.service"], re.M)

    for group in {member.group for member in MEMBERS.values()}:
        members = [name for name, member in MEMBERS.items() if member.group == group]
        assert stop_commands(group) == [line for name in reversed(members) for line in stop_commands(name)]


def test_only_a_standalone_southbound_server_is_told_to_keep_its_history():
    assert "--keep-history" in ovn.server("sb", ovn_settings()).command
    assert "--keep-history" not in ovn.server("nb", ovn_settings()).command
    assert "--keep-history" not in ovn.server("sb", ovn_settings("--db-sb-cluster-local-addr=10.0.0.1")).command
