"""Tests that the rows of each local datapath always equal a recent state of the southbound database, while that changes
in every round trip.
"""

import os
from itertools import count
from random import Random

import pytest

from pyovn.controller.binding.local_datapaths import local_datapaths
from pyovn.controller.lflow.address_sets import SET_NAMES
from pyovn.controller.lflow.names import PORT_GROUP_NAMES
from pyovn.ovsdb.operation import Delete, Insert, Named, Update, by_uuid
from pyovn.schemas import sb
from tests.controller.host import database
from tests.controller.remote_host import Remote, commit

DATAPATHS = 6
MAX_LAG = 8
TABLES = (sb.LogicalFlow, sb.LogicalDPGroup, sb.AddressSet, sb.PortGroup, sb.PortBinding)


def state_of(rows, datapath, key):
    """The flows of a datapath, each with the members of its sets, and its ports."""
    groups = {row.uuid for row in rows[sb.LogicalDPGroup] if datapath in row.datapaths}
    addresses = {row.name: row.addresses for row in rows[sb.AddressSet]}
    ports = {row.name: row.ports for row in rows[sb.PortGroup]}
    flows = {
        (
            row.match,
            *map(addresses.get, SET_NAMES.findall(row.match)),
            *(ports.get(f"{key}_{name}") for name in PORT_GROUP_NAMES.findall(row.match)),
        )
        for row in rows[sb.LogicalFlow]
        if row.logical_datapath == datapath or row.logical_dp_group in groups
    }
    return flows, {row.logical_port for row in rows[sb.PortBinding] if row.datapath == datapath}


class Network:
    """Makes random southbound changes like ovn-northd's: after each transaction, every set that a flow names exists."""

    def __init__(self, host, random):
        self.host = host
        self.random = random
        self.numbers = count(10)
        for key in range(1, DATAPATHS + 1):
            port = {"logical_port": f"vm{key}", "datapath": Named("d"), "tunnel_key": 1}
            commit(host, Insert(sb.DatapathBinding, {"tunnel_key": key}, uuid_name="d"), Insert(sb.PortBinding, port))
        self.keys = {ref: row.tunnel_key for ref, row in host.sb.rows(sb.DatapathBinding).items()}

    def any_of(self, table):
        return self.random.sample(list(self.host.sb.rows(table).values()), min(1, len(self.host.sb.rows(table))))

    def place(self, number):
        """The columns that put a flow on a datapath, an existing group or a new group, and the operations that create
        the new group.
        """
        datapaths = self.random.sample(sorted(self.keys), 2)
        old = self.any_of(sb.LogicalDPGroup)
        own, group = self.random.choice(
            [(datapaths[0], None), (None, old[0].uuid if old else Named(f"g{number}")), (None, Named(f"g{number}"))]
        )
        new = Insert(sb.LogicalDPGroup, {"datapaths": tuple(sorted(datapaths))}, uuid_name=f"g{number}")
        return {"logical_datapath": own, "logical_dp_group": group}, [new] if isinstance(group, Named) else []

    def add_flow(self, number):
        columns, operations = self.place(number)
        old = self.any_of(sb.AddressSet) if self.random.random() < 0.3 else []
        match = f"ip4.src == ${old[0].name if old else f's{number}'} && inport == @p{number}"
        operations += [
            Insert(sb.PortGroup, {"name": f"{key}_p{number}", "ports": (f"vm{key}",)}) for key in self.keys.values()
        ]
        operations.append(Insert(sb.AddressSet, {"name": f"s{number}", "addresses": ("10.0.0.1",)}))
        return [
            *operations,
            Insert(sb.LogicalFlow, {**columns, "pipeline": "ingress", "match": match, "actions": "drop;"}),
        ]

    def move_flow(self, number):
        columns, operations = self.place(number)
        return [
            *operations,
            *(Update(sb.LogicalFlow, by_uuid(row.uuid), columns) for row in self.any_of(sb.LogicalFlow)),
        ]

    def delete_flow(self, _):
        flows = self.any_of(sb.LogicalFlow)
        names = [
            f"{key}_{name}"
            for row in flows
            for name in PORT_GROUP_NAMES.findall(row.match)
            for key in self.keys.values()
        ]
        rows = [*flows, *(row for name in names for row in self.host.sb.find(sb.PortGroup, "name", name))]
        return [Delete(type(row), by_uuid(row.uuid)) for row in rows]

    def change_set(self, number):
        return [
            Update(sb.AddressSet, by_uuid(row.uuid), {"addresses": (f"10.0.1.{number % 250}",)})
            for row in self.any_of(sb.AddressSet)
        ]

    def change_group(self, _):
        datapaths = tuple(sorted(self.random.sample(sorted(self.keys), 3)))
        return [
            Update(sb.LogicalDPGroup, by_uuid(row.uuid), {"datapaths": datapaths})
            for row in self.any_of(sb.LogicalDPGroup)
        ]

    def add_port(self, number):
        return [
            Insert(
                sb.PortBinding,
                {"logical_port": f"p{number}", "datapath": self.random.choice(sorted(self.keys)), "tunnel_key": number},
            )
        ]

    def change(self):
        kinds = (
            self.add_flow,
            self.add_flow,
            self.move_flow,
            self.delete_flow,
            self.change_set,
            self.change_group,
            self.add_port,
        )
        commit(
            self.host,
            *(
                operation
                for kind in self.random.sample(kinds, self.random.randrange(4))
                for operation in kind(next(self.numbers))
            ),
        )


@pytest.mark.sampled(step=2)
@pytest.mark.parametrize("seed", range(int(os.environ.get("PYOVN_SEEDS", "4"))))
def test_rows_of_each_local_datapath_equal_a_recent_southbound_snapshot(seed, monkeypatch):
    monkeypatch.setattr("pyovn.controller.monitor_conditions.WIDE_S", 0.5)
    host = Remote(database(sb, 1))
    random = Random(seed)
    plugged = set()
    history = []
    checked = 0
    network = Network(host, random)
    db = host.agent.db
    host.run(5)
    for turn, _ in enumerate(host.turns(60)):
        seen = {table: [db.get(table, ref) for ref in db.every(table)] for table in TABLES}
        for datapath in local_datapaths(db):
            key = network.keys[datapath]
            assert state_of(seen, datapath, key) in (
                state_of(rows, datapath, key) for rows in reversed(history[-MAX_LAG:])
            )
            checked += 1
        network.change()
        history.append({table: list(host.sb.rows(table).values()) for table in TABLES})
        if random.random() < 0.3:
            name = f"vm{random.randint(1, DATAPATHS)}"
            host.near.unplug(name) if name in plugged else host.near.plug(name, name, turn + 1)
            plugged ^= {name}
    assert checked
