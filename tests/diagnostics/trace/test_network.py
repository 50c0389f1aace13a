"""Tests which southbound rows a trace reads, and that it reads them only once."""

from __future__ import annotations

import json

import pytest

from pyovn.cli.served_database import fetch_through
from pyovn.cli.trace import DATABASE
from pyovn.diagnostics.engine.trace.names import Names
from pyovn.diagnostics.engine.trace.network import Network, UnknownName
from pyovn.logical.tables import Pipeline
from pyovn.ovsdb.data.plain import plain
from tests.diagnostics.trace.recorded import Recorded


def test_ovsdb_json_sets_and_maps_are_converted_to_lists_and_dicts() -> None:
    assert plain(["set", [["uuid", "u"], 1]]) == ["u", 1]
    assert plain(["map", [["k", "v"]]]) == {"k": "v"}
    assert plain(["set", []]) == []


def test_datapath_is_found_by_name_southbound_uuid_or_northbound_uuid() -> None:
    network = Network(fetch_through(Recorded(), DATABASE))
    found = network.find_datapath("ls1")
    assert network.find_datapath(found.uuid) is found
    assert network.find_datapath(found.northbound) is found
    with pytest.raises(UnknownName, match='unknown datapath "nosuch"'):
        network.find_datapath("nosuch")


def test_trace_fetches_each_southbound_table_only_once() -> None:
    database = Recorded()
    network = Network(fetch_through(database, DATABASE))
    datapath = network.find_datapath("ls1")
    for _ in range(2):
        assert network.port_key(datapath, "vm1")
        assert network.port_key(datapath, "_MC_flood")
        assert network.port_key(datapath, "nosuch") is None
        assert network.flows(datapath, Pipeline.INGRESS, 0)
    assert database.asked.count("Datapath_Binding") == 1
    assert database.asked.count("Port_Binding") == 1
    assert database.asked.count("Multicast_Group") == 1


def test_flows_are_sorted_by_descending_priority() -> None:
    network = Network(fetch_through(Recorded(), DATABASE))
    priorities = [flow.priority for flow in network.flows(network.find_datapath("lr0"), Pipeline.INGRESS, 3)]
    assert priorities == sorted(priorities, reverse=True) and len(priorities) > 5


def test_friendly_names_replace_uuids_and_long_port_names_in_the_trace() -> None:
    network = Network(fetch_through(Recorded(), DATABASE))
    assert Names(network).friendly('outport = "longname";') == 'outport = "shorty";'
    assert Names(network).friendly('outport = "6f7b1f7a-1111-4222-8333-94445555aaaa";') == 'outport = "6f7b1f";'
    assert Names(network).friendly(r'outport == {"a\"b", "longname"}') == r'outport == {"a\"b", "shorty"}'
    assert Names(network, wanted=False).friendly('outport = "longname";') == 'outport = "longname";'


def test_quote_in_a_friendly_name_is_escaped() -> None:
    database = Recorded()
    database.tables = json.loads(json.dumps(database.tables).replace('"shorty"', r'"a\"b"'))
    names = Names(Network(fetch_through(database, DATABASE)))
    assert names.friendly('outport = "longname";') == r'outport = "a\"b";'
