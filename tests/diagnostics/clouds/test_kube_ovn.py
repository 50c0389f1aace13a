"""Kube-OVN patches ovn-northd.

An answer from flows that pyovn has compiled is *unknown* if it depends on a patched feature.
"""

from __future__ import annotations

import shlex

import pytest

from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.northd.northd import Northd
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.storage.log import encode
from pyovn.ovsdb.storage.record import record_of, snapshot
from pyovn.schemas import nb, sb
from tests.commands.running import run_pyovn
from tests.diagnostics.clouds.northbound import Northbound

MARK = (
    "set NB_Global . external_ids:kube-ovn-version=v1.16.2 options:ls_dnat_mod_dl_dst=true "
    "options:ls_ct_skip_dst_lport_ips=true"
)
SOURCE_ROUTE = "--policy=src-ip lr-route-add vpc 192.168.5.0/28 192.168.5.1"
ADD_THE_FILE = "add the southbound database (ovnsb_db.db) with --sb"
UNPATCHED = "without its patches"


def vpc(*commands):
    """A custom VPC with two pods and an external network, and two pods on a switch without a router."""
    northbound = Northbound(
        "lr-add vpc -- ls-add net -- ls-add external -- ls-add alone",
        "lrp-add vpc vpc-net 00:00:00:00:01:01 192.168.5.1/28 -- lsp-add-router-port net net-vpc vpc-net",
        "lrp-add vpc vpc-external 00:00:00:00:01:02 172.20.0.13/24 "
        "-- lsp-add-router-port external external-vpc vpc-external",
        "lrp-set-gateway-chassis vpc-external node1 100 -- lsp-add-localnet-port external uplink external",
        "lr-route-add vpc 0.0.0.0/0 172.20.0.1 -- lr-nat-add vpc snat 172.20.0.13 192.168.5.0/28",
    )
    for number, (switch, name) in enumerate((("net", "web"), ("net", "db"), ("alone", "left"), ("alone", "right")), 5):
        subnet = 5 if switch == "net" else 9
        northbound.add(
            f"lsp-add {switch} {name} -- lsp-set-addresses {name} '00:00:00:00:00:0{number} 192.168.{subnet}.{number}'"
        )
    return northbound.add(*commands)


def files(northbound, folder):
    """The options for both files. The southbound one has Kube-OVN's priority for routes by source."""
    store = northbound.database(nb, "")
    southbound = scratch(sb)
    Northd(store, southbound).tick(0.0)
    for flow in list(southbound.rows(sb.LogicalFlow).values()):
        if flow.external_ids["stage-name"] == "lr_in_ip_routing" and "ip4.src == 192.168.5.0/28" in flow.match:
            where = [["_uuid", "==", ["uuid", flow.uuid]]]
            transact_json(
                southbound.database, [{"op": "update", "table": "Logical_Flow", "where": where, "row": {"priority": 1}}]
            )
    (folder / "nb.db").write_bytes(snapshot(store.database, 0, ""))
    (folder / "sb.db").write_bytes(snapshot(southbound.database, 0, ""))
    return [f"--nb={folder}/nb.db", f"--sb={folder}/sb.db"]


UNDERLAY = (
    "lrp-add vpc vpc-alone 00:00:00:00:01:03 192.168.9.1/24 -- lsp-add-router-port alone alone-vpc vpc-alone"
    " -- lsp-add-localnet-port alone underlay underlay"
)
SERVICE = "lb-add service 10.96.0.1:80 192.168.5.6:80 -- ls-lb-add net service"
PATCHED = {
    "source route": (SOURCE_ROUTE, "web internet tcp/443", "ranks the source route 192.168.5.0/28"),
    "VIP in a subnet": (
        "lb-add service 172.20.0.50:80 192.168.5.6:80 -- ls-lb-add net service",
        "web 172.20.0.50 tcp/80",
        "skips load",
    ),
    "untracked prefix": (
        f"{SERVICE} -- set NB_Global . options:skip_conntrack_dst_cidrs=10.96.0.0/24",
        "web 10.96.0.1 tcp/80",
        "skips",
    ),
    "local backend": (
        f"{SERVICE} -- set Load_Balancer service options:prefer_local_backend=true",
        "web 10.96.0.1 tcp/80",
        "one host",
    ),
    "no router": (
        "lb-add service 192.168.9.50:80 192.168.9.8:80 -- ls-lb-add alone service"
        " -- lsp-add alone holder -- lsp-set-addresses holder '00:00:00:00:00:50 192.168.9.50'",
        "left 192.168.9.50 tcp/80",
        "straight to",
    ),
    "local DNS": ("set NB_Global . options:node_local_dns_ip=192.168.5.6", "web db udp/53", "node_local_dns_ip"),
    "ARP": (
        "set NB_Global . options:bcast_arp_req_flood=false -- lsp-set-addresses db unknown",
        "web db@192.168.5.6",
        "not flood",
    ),
    "compatibility": ("set NB_Global . options:version_compatibility=22.03", "web db", "port security"),
    "BFD port": ("set Logical_Router_Port vpc-net options:bfd-only=true", "web 192.168.5.1", "only for BFD"),
    "underlay": (UNDERLAY, "192.168.9.200 web", "from the physical network"),
    "two gateway ports": (
        (
            f"{UNDERLAY} -- lrp-set-gateway-chassis vpc-alone node2 -- lb-add service 172.20.0.50:80 192.168.5.6:80 "
            "-- lr-lb-add vpc service"
        ),
        "web 172.20.0.50 tcp/80",
        "chooses the gateway port",
    ),
}


@pytest.mark.parametrize("feature", PATCHED)
def test_answer_that_depends_on_a_patched_feature_is_unknown_and_names_the_missing_file(feature):
    command, question, behavior = PATCHED[feature]
    output = vpc(MARK, command).why(f"--no-preview {question}")
    headline = output.partition("\n")[0]
    assert headline.startswith("unknown: Kube-OVN"), output
    assert behavior in output
    assert ADD_THE_FILE in headline


@pytest.mark.parametrize(
    ("command", "question", "verdict"),
    [
        (SOURCE_ROUTE, "web db", "yes"),
        (SERVICE, "web 10.96.0.1 tcp/80", "yes"),
        (SERVICE, "web internet tcp/443", "yes"),
        ("--policy=src-ip lr-route-add vpc 192.168.5.5 172.20.0.2", "web internet tcp/443", "yes"),
        (
            "--policy=src-ip lr-route-add vpc 192.168.5.0/28 172.20.0.2 -- lr-route-del vpc 0.0.0.0/0",
            "web internet tcp/443",
            "yes",
        ),
        (f"{SOURCE_ROUTE} -- acl-add net from-lport 1 tcp drop", "web internet tcp/443", "no"),
    ],
)
def test_other_answers_stay_certain(command, question, verdict):
    output = vpc(MARK, command).why(f"--no-preview {question}")
    assert output.startswith(f"{verdict}:"), output


def test_next_hop_that_is_the_routers_own_address_is_called_so():
    output = vpc(SOURCE_ROUTE).why("--no-preview web internet tcp/443")
    assert output.startswith("no: the router itself has the address 192.168.5.1, the next hop of")


def test_never_does_not_hold_because_of_a_source_route(tmp_path, capsys):
    northbound, _ = files(vpc(MARK, SOURCE_ROUTE), tmp_path)
    (tmp_path / "expected").write_text("never web internet\n")
    assert run_pyovn("check", ["--well-behaved", northbound, str(tmp_path / "expected")]) != 0
    assert ADD_THE_FILE in capsys.readouterr().out


def test_southbound_file_decides(tmp_path, capsys):
    assert (
        run_pyovn("why", [*files(vpc(MARK, SOURCE_ROUTE), tmp_path), "--no-hosts", "web", "internet", "tcp/443"]) == 0
    )
    assert UNPATCHED not in capsys.readouterr().out


def test_directory_with_only_the_northbound_file_has_the_same_doubt(tmp_path, capsys):
    files(vpc(MARK, SOURCE_ROUTE), tmp_path)
    (tmp_path / "sb.db").unlink()
    assert run_pyovn("why", [f"--nb={tmp_path}", "web", "internet", "tcp/443"]) == 2
    assert ADD_THE_FILE in capsys.readouterr().out


def test_fix_is_not_tested_on_a_patched_feature_even_with_the_southbound_file(tmp_path, capsys):
    options = files(vpc(MARK, SOURCE_ROUTE, "acl-add net from-lport 1 tcp drop"), tmp_path)
    assert run_pyovn("why", [*options, "--no-hosts", "web", "internet", "tcp/443"]) == 1
    output = capsys.readouterr().out
    assert "fix:     ovn-nbctl" in output
    assert "effect:  not tested; Kube-OVN's ovn-northd ranks the source route" in output
    assert ADD_THE_FILE not in output


@pytest.mark.parametrize(
    "command",
    ["lr-route-del vpc 0.0.0.0/0", "set NB_Global . options:ls_ct_skip_dst_lport_ips=false"],
    ids=["route", "option"],
)
def test_preview_of_a_patched_feature_is_unknown_even_with_the_southbound_file(command, tmp_path, capsys, monkeypatch):
    assert run_pyovn("preview", [*files(vpc(MARK, SOURCE_ROUTE), tmp_path), *shlex.split(command)]) == 0
    output = capsys.readouterr().out
    assert "no change found" not in output
    assert "Kube-OVN's ovn-northd" in output


def test_history_does_not_blame_a_source_route(tmp_path, capsys):
    northbound = vpc(MARK)
    path = tmp_path / "nb.db"
    path.write_bytes(snapshot(northbound.store.database, 0, ""))
    records = []
    northbound.store.database.journal = lambda committed: records.append(
        record_of(northbound.store.database, committed, encoded=True)
    )
    northbound.add(SOURCE_ROUTE)
    with path.open("ab") as file:
        file.writelines(encode({"_date": 1000, "_is_diff": True, **record}) for record in records)
    assert run_pyovn("why", [f"--nb={path}", "--history", "web", "internet", "tcp/443"]) == 2
    output = capsys.readouterr()
    assert "pyovn undo" not in output.out
    assert "--history cannot compare the states of the log: Kube-OVN's ovn-northd ranks" in output.err
