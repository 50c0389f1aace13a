"""No start, restart or `join` changes what the operator has set.

The whole database is compared, also with upstream's ovs-ctl.
"""

import json
import os
from pathlib import Path

import pytest

from tests.integration.ctl_machine import DUMMY, Machine
from tests.integration.needs import DEBIAN, SYSTEM_PATH

pytestmark = [pytest.mark.integration, pytest.mark.long]

UPSTREAM = Path(os.environ.get("PYOVN_REFERENCE") or DEBIAN)
SCHEMA = UPSTREAM / "share/openvswitch/vswitch.ovsschema"
ONLY_THE_DATABASE = ("--no-ovs-vswitchd", "--no-monitor", "--ovsdb-server-priority=0", "--no-full-hostname")
HOST_SETTINGS = {
    "external_ids:hostname": "c3.cloud.test",
    "external_ids:ovn-encap-ip": "127.0.0.1",
    "external_ids:ovn-encap-type": "vxlan",
    "external_ids:ovn-bridge-mappings": "physnet1:br-ex",
    "other_config:max-idle": "20000",
}
BRIDGE = """
-- add-br br-ex -- set bridge br-ex fail_mode=standalone other_config:hwaddr=02:00:00:00:00:01
-- add-port br-ex vm1 tag=7 other_config:transient=true -- set interface vm1 external_ids:iface-id=vm1 mtu_request=1400
"""
SETTINGS = ["set", "open", ".", *map("=".join, HOST_SETTINGS.items()), *BRIDGE.split()]


class Host(Machine):
    def ovs_ctl(self, *words):
        self.must("ovs-ctl", *ONLY_THE_DATABASE, *words)

    def vsctl(self, *words):
        return self.must("ovs-vsctl", "--no-wait", *words).strip().strip('"')

    def cells(self):
        """Every value of the database, by table, row and column."""
        cells = {}
        for table in map(
            json.loads, self.must("ovsdb-client", "--format=json", "dump", f"unix:{self.folder}/db.sock").splitlines()
        ):
            for values in table["data"]:
                row = dict(zip(table["headings"], values, strict=True))
                cells |= {(table["caption"], row["_uuid"][1], column): value for column, value in row.items()}
        return cells


class UpstreamHost(Host):
    @property
    def env(self):
        folders = {
            "OVS_BINDIR": f"{UPSTREAM}/bin",
            "OVS_SBINDIR": f"{UPSTREAM}/sbin",
            "OVS_PKGDATADIR": str(SCHEMA.parent),
        }
        return super().env | folders | {"PATH": f"{UPSTREAM}/sbin:{UPSTREAM}/bin:{SYSTEM_PATH}"}

    def ovs_ctl(self, *words):
        # The script would record the hostname in the background, so do that in a second step. Debian 12's script would
        # overwrite it.
        script = [str(SCHEMA.parent / "scripts/ovs-ctl"), *ONLY_THE_DATABASE]
        done = self.program([*script, "--no-record-hostname", *words])
        assert done.returncode == 0, done.stdout + done.stderr
        if "stop" not in words and UPSTREAM != DEBIAN:
            self.program([*script, "record-hostname-if-not-set"]).check_returncode()


@pytest.fixture
def host(tmp_path):
    (tmp_path / "openvswitch").mkdir()
    yield (made := Host(tmp_path))
    made.run("ovn-ctl", "stop_controller")
    made.run("ovn-ctl", "stop_sb_ovsdb")
    made.run("ovs-ctl", "stop")


def changes(before, after):
    return {key[2]: after.get(key) for key in before.keys() | after.keys() if before.get(key) != after.get(key)}


@pytest.mark.skipif(not SCHEMA.exists(), reason="needs Open vSwitch's own ovs-ctl")
@pytest.mark.parametrize(
    "options", [["--system-id=random"], ["--system-id=h2", "--external-id=hostname=h2", "--delete-transient-ports"]]
)
def test_start_changes_the_same_values_as_upstreams_script(host, options):
    upstream = UpstreamHost(host.folder)
    database = host.folder / "conf.db"
    for name, text in {"system-id": "h1", "system-type": "appliance", "system-version": "4"}.items():
        (host.folder / f"openvswitch/{name}.conf").write_text(f"{text}\n")
    upstream.ovs_ctl("start", "--system-id=random")
    host.vsctl(*SETTINGS)
    before = host.cells()
    saved = database.read_bytes()
    found = []
    for machine in (upstream, host):
        machine.ovs_ctl("stop")
        database.write_bytes(saved)
        for command in ("start", "start", "restart"):
            machine.ovs_ctl(command, f"--db-schema={SCHEMA}", *options)
        found.append(changes(before, host.cells()))
    theirs, ours = found
    ours.pop("ovs_version", None)
    assert ours == theirs


@pytest.mark.essential
def test_start_and_restart_without_options_change_nothing(host):
    host.ovs_ctl("start")
    host.vsctl(*SETTINGS, "--", "set", "open", ".", "external_ids:system-id=compute3")
    before = host.cells()
    for command in ("start", "restart", "stop", "start"):
        host.ovs_ctl(command)
        assert command == "stop" or changes(before, host.cells()) == {}


def test_changed_system_id_file_renames_the_host_at_the_next_start(host):
    host.ovs_ctl("start")
    (host.folder / "openvswitch/system-id.conf").write_text("compute3\n")
    host.ovs_ctl("restart")
    assert host.vsctl("get", "open", ".", "external_ids:system-id") == "compute3"


def test_join_changes_only_what_its_options_name(host):
    host.ovn("start_sb_ovsdb")
    host.must("ovs-ctl", "start", DUMMY, "--system-type=appliance")
    host.ovn("join", "--ovn-controller-system-id=first", "--encap-ip=127.0.0.1")
    host.ovn("stop_controller")
    host.vsctl(*SETTINGS, "--", "set", "open", ".", "external_ids:system-id=compute3")
    row = ("get", "open", ".", "system_type", *HOST_SETTINGS, "external_ids:system-id")
    before = host.vsctl(*row)
    host.ovn("join")
    assert host.vsctl(*row) == before and "appliance" in before
    host.ovn("join", "--ovn-controller-system-id=first")
    assert host.vsctl(*row) == before.replace("\ncompute3", "\nfirst")
