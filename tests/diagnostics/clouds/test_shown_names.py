"""Every name that a tool shows is accepted by the others, and means the same row."""

import gzip
import re
from functools import cache
from io import StringIO
from pathlib import Path

import pytest

from pyovn.catalogue.fault import row_fault
from pyovn.cli import nbctl
from pyovn.cli.copies import ReadOnlyClient
from pyovn.cli.ctl.records import get_record
from pyovn.cli.ctl.rows import Rows
from pyovn.cli.ctl.schema import Schema
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.listing import table_of
from pyovn.diagnostics.engine.explain.survey import SurveyTerms
from pyovn.diagnostics.engine.reach.traffic import parse_traffic
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.model.endpoints import directory
from pyovn.diagnostics.model.endpoints.directory import COLUMNS
from pyovn.diagnostics.model.endpoints.groups import ends_in, find_group, machines_on
from pyovn.diagnostics.model.endpoints.lookup import find_end
from pyovn.diagnostics.model.endpoints.problems import with_readable_names
from pyovn.diagnostics.model.network.view import MACHINES, ReadNetwork
from pyovn.diagnostics.model.zones.rows import insertions
from pyovn.diagnostics.tools.picture.network import picture
from pyovn.schemas import nb, sb
from tests.commands.running import run_pyovn
from tests.diagnostics.clouds.recorded_clouds import NEUTRON, RECORDINGS, edit_northbound
from tests.diagnostics.clouds.recorded_zone import Zone, rows_in

ZONES = {
    "openstack": Zone(RECORDINGS / "openstack/databases/24", "central"),
    "kubernetes": Zone(RECORDINGS / "kubernetes/databases/27", "n1"),
    "lxd": Zone(RECORDINGS / "lxd/databases/12", "central"),
}
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
HOSTILE_NAMES = (
    "web",
    "any",
    "internet",
    "10.0.0.1",
    "10.0.0.0/8",
    "a,b",
    "-x",
    "@x",
    "a@10.0.0.1",
    "shop",
    "front",
    "two words",
)
"""Names that tenants may choose for several rows, or that mean something else in a question."""


def with_label(row, name):
    keys = {
        nb.LogicalSwitchPort: "neutron:port_name",
        nb.LogicalSwitch: "neutron:network_name",
        nb.LogicalRouter: "neutron:router_name",
    }
    return replace(row, external_ids={**row.external_ids, keys[type(row)]: name})


def with_hostile_names(changes):
    """Give all switches and routers one name, and each of the `HOSTILE_NAMES` to one or two ports."""
    names = iter((*HOSTILE_NAMES, "web"))
    for change in changes:
        if change.table in (nb.LogicalSwitch, nb.LogicalRouter):
            change = change._replace(new=with_label(change.new, "front"))
        elif change.table is nb.LogicalSwitchPort and change.new.type in MACHINES and (name := next(names, "")):
            change = change._replace(new=with_label(change.new, name))
        yield change


class Cloud:
    def __init__(self, name):
        zone = ZONES[name.removeprefix("hostile ")]
        rows = rows_in(nb, zone.file("nb"))
        self.northbound = scratch(nb, with_hostile_names(rows) if name.startswith("hostile") else rows)
        self.southbound = scratch(sb, rows_in(sb, zone.file("sb")))
        self.network = ReadNetwork(fetch_in(self.northbound), fetch_in(self.southbound))
        client = ReadOnlyClient(self.northbound.database, "the copy")
        self._rows = Rows(client, Schema(client.call("get_schema", [nb.SCHEMA])), nbctl.KEYS)
        self._rows.find_shown = nbctl.finder_of_shown_names(self._rows)

    def in_preview(self, table, name):
        """The UUID of the row that a name means in a preview."""
        return get_record(self._rows, self._rows.schema.tables[table.__table__], name).uuid

    def keys(self, group):
        return {end.key for end in ends_in(find_group(self.network, group))}


load = cache(Cloud)


@pytest.fixture(params=[*ZONES, "hostile openstack"])
def cloud(request):
    return load(request.param)


def test_names_in_the_graph_mean_their_rows(cloud):
    places = picture(cloud.northbound, cloud.southbound).places
    switches = {each.northbound: each for each in cloud.network.switches()}
    for place in places:
        if place.kind == "router":
            assert cloud.in_preview(nb.LogicalRouter, place.title) == place.id
        if place.kind != "switch":
            continue
        assert cloud.in_preview(nb.LogicalSwitch, place.title) == place.id
        if (vms := machines_on(cloud.network, switches[place.id].uuid)) and "," not in place.title:
            assert cloud.keys(f"switch:{place.title}") == {end.key for end in vms}
        for port in place.ports:
            assert cloud.keys(port.title) == {port.name}
            (row,) = cloud.northbound.find(nb.LogicalSwitchPort, "name", port.name)
            assert cloud.in_preview(nb.LogicalSwitchPort, port.title) == row.uuid
        for rule in (rule for rules in place.rules if rules.kind == "load balancer" for rule in rules.rules):
            assert cloud.in_preview(nb.LoadBalancer, rule.title) == rule.uuid
    assert sum(len(place.ports) for place in places) > 3


def test_names_in_problems_mean_their_rows(cloud):
    rows = [row for table in COLUMNS for row in cloud.northbound.rows(table).values()]
    problems = [row_fault(type(row).__table__, row.name, "", uuid=row.uuid) for row in rows]
    for row, problem in zip(rows, with_readable_names(problems, fetch_in(cloud.northbound)), strict=True):
        assert cloud.in_preview(type(row), problem.row.name) == row.uuid


def keys_for(cloud, name):
    """The keys of the endpoints for one entry of a table."""
    if match := re.fullmatch(r"switch (.*?)(?: \(except (.*)\))?", name):
        others = [cloud.keys(each) for each in match[2].split(", ")] if match[2] else []
        return cloud.keys(f"switch:{match[1]}").difference(*others)
    return {find_end(cloud.network, name.removeprefix("the ")).key}


@pytest.mark.long
def test_names_in_a_table_mean_its_endpoints(cloud):
    terms = SurveyTerms(parse_traffic(["tcp/22"]), by_aliases=True)
    table = table_of(cloud.network, "any", "any", terms)
    assert table.passes
    for line in (*table.passes, *table.nothing):
        for names, keys in ((line.senders_briefly, line.senders), (line.targets_briefly, line.targets)):
            if not any("switches named" in name for name in names):
                assert set().union(*(keys_for(cloud, name) for name in names)) == set(keys)


def test_graph_of_neutron_shows_an_id_only_for_a_port_without_any_name():
    cloud = load("openstack")
    places = picture(cloud.northbound, cloud.southbound).places
    ports = cloud.northbound.rows(nb.LogicalSwitchPort).values()
    unused = {
        row.name
        for row in ports
        if not any(row.external_ids.get(f"neutron:{key}") for key in ("port_name", "device_id"))
    }
    titles = [place.title for place in places]
    titles += (port.title for place in places for port in place.ports if port.name not in unused)
    assert [title for title in titles if UUID.search(title)] == []


def test_table_names_a_vm_with_its_floating_ip():
    text = NEUTRON.why("--all --from internet --to any tcp/80").text
    assert re.search(r"→ .*\bweb\d@\d", text) and not re.search(rf"{UUID.pattern}@", text), text


OCTAVIA = "f4591332-6772-43a2-a0e6-aa983bdbca0b"
BALANCERS = {
    "octavia/10.0.0.211/tcp": {"name": OCTAVIA, "protocol": "tcp", "external_ids": {"neutron:vip": "10.0.0.211"}},
    "octavia/10.0.0.211/udp": {"name": OCTAVIA, "protocol": "udp", "external_ids": {"neutron:vip": "10.0.0.211"}},
    "forwarding/172.24.4.9/udp/60": {
        "name": f"pf-floatingip-{OCTAVIA}-udp-60",
        "vips": {"172.24.4.9:60": "10.0.0.2:60"},
        "external_ids": {"neutron:fip_id": OCTAVIA},
    },
}


def test_rows_of_octavia_and_of_port_forwardings_have_distinct_names():
    uuids = {name: f"0000000{number}-0000-4000-8000-000000000000" for number, name in enumerate(BALANCERS, 1)}
    balancers = [nb.LoadBalancer(uuids[name], **columns) for name, columns in BALANCERS.items()]
    ids = {"neutron:port_name": f"ovn-lb-vip-{OCTAVIA}", "neutron:device_id": f"lb-{OCTAVIA}"}
    port = nb.LogicalSwitchPort(
        OCTAVIA, name=OCTAVIA, addresses=("fa:16:3e:00:00:01 10.0.0.211",), external_ids=ids, up=False
    )
    switch = nb.LogicalSwitch(
        OCTAVIA.replace("f", "e"), name="front", ports=(port.uuid,), load_balancer=tuple(uuids.values())
    )
    store = scratch(nb, insertions([*balancers, port, switch]))
    (place,) = picture(store, None).places
    assert {rule.title: rule.uuid for rule in place.rules[0].rules} == uuids
    assert [(each.title, each.state) for each in place.ports] == [("octavia/10.0.0.211", "unknown")]
    network = ReadNetwork(fetch_in(store), fetch_in(scratch(sb)))
    assert [find_end(network, name).key for name in BALANCERS] == ["10.0.0.211", "10.0.0.211", "172.24.4.9"]


@pytest.fixture
def neutron_file(tmp_path):
    file = tmp_path / "nb.db"
    file.write_bytes(gzip.decompress(Path(NEUTRON.file("nb")).read_bytes()))
    return file


@pytest.mark.long
def test_preview_accepts_a_shown_name_and_tells_that_of_ovn(neutron_file, capsys):
    assert run_pyovn("preview", [f"--nb={neutron_file}", "lsp-set-enabled", "db1", "disabled"]) == 0
    out, err = capsys.readouterr()
    assert "Logical_Switch_Port db1" in out and re.search(rf"db1 is Logical_Switch_Port {UUID.pattern}", err), out + err


def run_nbctl(cloud, *words):
    output = StringIO()
    client = ReadOnlyClient(cloud.northbound.database, "the copy")
    return nbctl.run(list(words), {}, out=output, err=output, connect=lambda target: client), output.getvalue()


def test_preview_refuses_an_ambiguous_name():
    status, text = run_nbctl(load("hostile openstack"), "--preview", "ls-del", "front")
    assert status == 1 and re.search(
        r"front fits \d+ rows of Logical_Switch; name one of them: front~[0-9a-f]{8}, ", text
    ), text


def test_real_transaction_takes_only_the_names_of_ovn():
    assert run_nbctl(load("openstack"), "ls-del", "front") == (1, "ovn-nbctl: front: switch name not found\n")


def test_answer_tells_two_ports_with_one_name_apart(monkeypatch):
    edit_northbound(
        monkeypatch,
        nb.DNS,
        lambda row: replace(row, records={f"vm.{key}": value for key, value in row.records.items()}),
    )
    first = NEUTRON.why("10.0.2.77 10.0.2.220 tcp/22").text
    names = re.findall(r"vm~[0-9a-f]{8}", first.partition("path:")[2])
    assert len(set(names)) == 2
    second = NEUTRON.why(f"{names[0]} {names[1]} tcp/22").text
    assert re.findall("path:.*", second) == re.findall("path:.*", first)


def test_answer_in_a_large_network_reads_only_its_own_ports(monkeypatch):
    question = "--no-preview 10.0.2.77 10.0.2.220 tcp/5432"
    expected = NEUTRON.why(question)
    monkeypatch.setattr(directory, "MANY_SWITCHES", 0)
    monkeypatch.setattr(directory.Directory, "_ports", None)
    assert NEUTRON.why(question) == expected and "app1 on " in expected.text
