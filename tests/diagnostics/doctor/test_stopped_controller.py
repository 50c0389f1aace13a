"""`pyovn doctor` after a clean stop of the ovn-controller that has a zone's only gateways."""

import json

from tests.diagnostics.why.small_network import in_lab, type_in

ROUTER = "lr-add r2 -- set Logical_Router r2 options:chassis={0} -- lrp-add r2 r2-db 02:00:00:00:02:09 10.0.2.9/24"
PLACES = f"{ROUTER} -- lsp-add-router-port db db-r2 r2-db -- lrp-set-gateway-chassis r1-web {{0}}"


def faults(net):
    return [
        fault for check in json.loads(net.sh("node1", "pyovn doctor --json").out)["checks"] for fault in check["faults"]
    ]


def test_stopped_controller_comes_first_and_hides_its_consequences():
    net = in_lab()
    type_in(net, PLACES.format("node1"))
    net.must("node1", "ovs-vsctl set Open_vSwitch . external_ids:ovn-is-interconn=true")
    net.must("node1", "ovn-sbctl chassis-add far geneve 192.168.0.77 -- set Chassis far other_config:is-remote=true")
    net.must(
        "node1",
        "ovn-nbctl --wait=hv lr-add r3 -- set Logical_Router r3 options:chassis=gw7 "
        "-- lrp-add r3 p 02:00:00:00:09:01 10.9.0.1/24",
    )
    net.must("node1", "ovn-appctl -t ovn-controller exit")
    net.wait(1)
    stopped, misspelled = faults(net)
    assert stopped["problem"] == "ovn-controller does not answer"
    assert (
        misspelled["fix"].startswith("ovn-nbctl set Logical_Router r3 options:chassis=node2")
        and "far" not in misspelled["problem"]
    )


def test_gateways_of_another_stopped_host_are_one_fault_that_names_no_switch_port():
    net = in_lab()
    type_in(net, PLACES.format("node2"))
    net.must("node2", "ovn-appctl -t ovn-controller exit")
    net.wait(1)
    (fault,) = faults(net)
    assert fault["problem"].startswith("no host is the gateway of r1-web, r2: they are assigned to node2,")
    assert fault["fix"].startswith(
        "ovn-ctl start_controller  # on node2; only if that host is gone: ovn-nbctl lrp-set-gateway-chassis r1-web"
    )
