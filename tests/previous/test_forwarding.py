"""With the default settings, both releases write the same southbound rows, and their hosts have the same flows."""

import json
import re
from collections import Counter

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
    "26.3.11": {
        "Chassis": {"other_config": ["has-canary", "ovn-trim-wmark-perc-lflow-cache"]},
        "Chassis_Private": {"external_ids": ["ovn-facts"]},
    }
}
"""For a previous release, the keys of a chassis that the next one adds or removes."""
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
    dumps = ["ovsdb-client dump -f json unix:/var/run/ovn/ovnsb_db.sock"]
    for name in sorted(name for name, listed in hosts.items() if listed != "no VMs"):
        dumps += [f"{name} ovs-ofctl -O OpenFlow15 --no-stats dump-{kind} br-int" for kind in ("flows", "groups")]
    starts = [*(f"{vm} true" for vm in vms), "wait 30"]
    southbound, *tables = outputs(host, network, starts + dumps)[len(starts) :]

    flows = Counter()
    for command, table in zip(dumps[1:], tables):
        flows.update(f"{command.split()[0]} {line}" for line in re.sub(r"cookie=\w+, ", "", table).splitlines())
    return rows_in(southbound), flows


def rows_in(dump):
    """Each row as text. A reference is shown as the contents of its row, because the UUIDs may differ."""
    ignored = {"Logical_Flow": {"external_ids": [SOURCE_LINE]}} | ANNOUNCED_KEYS.get(old_version(), {})
    rows = {}
    for table in map(json.loads, dump.splitlines()):
        for values in table["data"]:
            row = dict(zip(table["headings"], values))
            _, uuid = row.pop("_uuid")
            for column, keys in ignored.get(table["caption"].removesuffix(" table"), {}).items():
                row[column] = [pair for pair in row[column][1] if pair[0] not in keys]
            rows[uuid] = table["caption"], row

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


@pytest.mark.parametrize("network", NETWORKS)
def test_rows_and_flows_are_the_same(make_host, network):
    old_rows, old_flows = state_of(make_host(OLD), NETWORKS[network])
    new_rows, new_flows = state_of(make_host(NEW), NETWORKS[network])
    assert min(len(old_rows), len(old_flows)) > 100
    assert (list(old_rows - new_rows), list(new_rows - old_rows)) == ([], [])
    assert (list(old_flows - new_flows), list(new_flows - old_flows)) == ([], [])


def test_changelog_names_the_changed_keys():
    changelog = (ROOT / "CHANGELOG.md").read_text()
    for tables in ANNOUNCED_KEYS.values():
        keys = [key for columns in tables.values() for names in columns.values() for key in names]
        assert [key for key in keys if key not in changelog] == []
