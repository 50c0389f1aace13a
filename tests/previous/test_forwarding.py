"""With the default settings, both releases write the same southbound rows, and their hosts have the same flows."""

import json
import re
from collections import Counter
from uuid import NAMESPACE_URL, uuid5

import pytest

from tests.docs.pages import ROOT
from tests.previous.hosts import NEW, OLD, old_version

SAMPLES = ROOT / "pyovn/samples"
NETWORKS = {
    "the lab's default": "",
    "the manual's example": f"{ROOT}/docs/example.toml",
    "OpenStack": f"--nb={SAMPLES}/openstack",
    "OpenStack with faults": f"--nb={SAMPLES}/broken-openstack",
    "OpenStack, compiled anew": f"--nb={SAMPLES}/openstack/central-ovnnb_db.db.gz",
    "Kubernetes": f"--nb={SAMPLES}/kubernetes/n1-ovnnb_db.db.gz --sb={SAMPLES}/kubernetes/n1-ovnsb_db.db.gz",
}
SOURCE_LINE = "source"
"""The key that names the file and line of ovn-northd that has made a flow."""
ANNOUNCED_KEYS = {
    "26.3.12": {
        "Chassis_Private": {"external_ids": ["ovn-remedies", "ovn-blanks"]},
        "Chassis": {
            "other_config": [
                "may-yield",
                "copies-connections",
                "fast-bfd",
                "ovn-copy-connections",
                "ovn-uplink-failover",
                "ovn-uplink-probe",
            ]
        },
    },
}
"""For a previous release, the keys of a chassis that the next one adds or removes."""
ANNOUNCED_FLOWS = {
    "26.3.12": re.compile(
        r"priority=109,.*(dl_src|dl_dst)=.* actions=drop|priority=109,.*ls_in_l2_lkup|ls_in_l2_lkup.*priority=109,"
        r"|dl_type=0x88b[56] "
        r"|priority=50,ct_state=\+inv\+trk,.* actions=drop|actions=drop;.*lr_out_egr_loop.* && ct\.inv"
        r"|priority=52,ct_state=\+inv\+trk,.* actions=(mod_nw_src:|set_field:[^,]+->(ip|ipv6)_src,)"
        r"|actions=ip[46]\.src = \S+; next;.*lr_out_egr_loop.* && ct\.inv"
    ),
}
"""For a previous release, the flows that the next one adds: the drop of the health checks' MAC address, the frames
between gateways, and those for invalid packets at a gateway port.
"""
UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def outputs(host, network, lines):
    """The output of each line, in a lab."""
    options = " ".join(f"-c '{line}'" for line in lines)
    results = [json.loads(line) for line in host.must(f"pyovn lab --json {network} {options}").splitlines()]
    assert [result["status"] for result in results] == [0] * len(lines), results
    return [result["out"] for result in results]


def state_of(host, network):
    """The southbound rows, and the flows and groups of each host, with all VMs started."""
    (shown,) = outputs(host, network, ["show"])
    hosts = dict(re.findall(r"^host ([^\s:]+)[^:]*: (.*)", shown, re.MULTILINE))
    vms = [vm.split()[0] for listed in hosts.values() if listed != "no VMs" for vm in listed.split(", ")]
    databases = [f"ovsdb-client dump -f json unix:/var/run/ovn/ovn{name}_db.sock" for name in ("nb", "sb")]
    dumps = []
    for name in sorted(name for name, listed in hosts.items() if listed != "no VMs"):
        dumps += [f"{name} ovs-ofctl -O OpenFlow15 --no-stats dump-{kind} br-int" for kind in ("flows", "groups")]
    starts = [*(f"{vm} true" for vm in vms), "wait 30"]
    northbound, southbound, *tables = outputs(host, network, starts + databases + dumps)[len(starts) :]

    flows = Counter()
    for command, flow_dump, group_dump in zip(dumps[::2], tables[::2], tables[1::2], strict=True):
        flows.update(f"{command.split()[0]} {line}" for line in lines_of(flow_dump, group_dump))
    is_built_by_lab = "--nb" not in network
    if is_built_by_lab:
        southbound = without_northbound_uuids(southbound, northbound)
    return rows_in(southbound), flows


def dumped_rows(dump):
    """The table, the UUID and the other columns of each row that `ovsdb-client dump -f json` has printed."""
    for table in map(json.loads, dump.splitlines()):
        for values in table["data"]:
            row = dict(zip(table["headings"], values))
            _, uuid = row.pop("_uuid")
            yield table["caption"], uuid, row


def without_northbound_uuids(southbound, northbound):
    """Replace each northbound UUID, also as the prefix in a `stage-hint`, by one that follows from the row's contents.

    A lab that builds its network draws other UUIDs in each release.
    """
    for table, uuid, row in dumped_rows(northbound):
        contents = row.get("name") or UUID.sub("", str(row))
        lasting = str(uuid5(NAMESPACE_URL, f"{table} {contents}"))
        southbound = southbound.replace(uuid, lasting).replace(f'"{uuid[:8]}"', f'"{lasting[:8]}"')
    return southbound


def lines_of(flow_dump, group_dump):
    """The flows and groups of a host. A group's contents stand for its number, which depends on the order of rows."""
    groups = dict(re.findall(r"group_id=(\d+),(.*)", group_dump))
    flows = re.sub(r"group:(\d+)", lambda number: f"group({groups[number[1]]})", flow_dump)
    return [*re.sub(r"cookie=\w+, ", "", flows).splitlines(), *groups.values()]


def rows_in(dump):
    """Each row as text. A reference is shown as the contents of its row, because the UUIDs may differ."""
    ignored = {"Logical_Flow": {"external_ids": [SOURCE_LINE]}} | ANNOUNCED_KEYS.get(old_version(), {})
    rows = {}
    for table, uuid, row in dumped_rows(dump):
        for column, keys in ignored.get(table.removesuffix(" table"), {}).items():
            row[column] = [pair for pair in row[column][1] if pair[0] not in keys]
        rows[uuid] = table, row

    def text_of(value, depth):
        match value:
            case ["uuid", uuid]:
                return text_of(rows[uuid][1], depth - 1) if depth and uuid in rows else "a row"
            case ["set", members]:
                return str(sorted(text_of(member, depth) for member in members))
            case dict():
                return ", ".join(f"{column}={text_of(cell, depth)}" for column, cell in value.items())
        return str(value)

    return Counter(f"{table}: {text_of(row, depth=1)}" for table, row in rows.values())


def unannounced(added):
    announced = ANNOUNCED_FLOWS.get(old_version())
    return [line for line in added if not (announced and announced.search(line))]


@pytest.mark.parametrize("network", NETWORKS)
def test_rows_and_flows_are_the_same(make_host, network):
    old_rows, old_flows = state_of(make_host(OLD), NETWORKS[network])
    new_rows, new_flows = state_of(make_host(NEW), NETWORKS[network])
    assert min(len(old_rows), len(old_flows)) > 100
    assert (list(old_rows - new_rows), unannounced(new_rows - old_rows)) == ([], [])
    assert (list(old_flows - new_flows), unannounced(new_flows - old_flows)) == ([], [])


def test_changelog_names_the_changed_keys():
    changelog = (ROOT / "CHANGELOG.md").read_text()
    for tables in ANNOUNCED_KEYS.values():
        keys = [key for columns in tables.values() for names in columns.values() for key in names]
        assert [key for key in keys if key not in changelog] == []
