"""Advice for a cloud describes a change in the cloud's terms."""

import pytest

from pyovn.catalogue.fix import Blank, nbctl
from pyovn.diagnostics.model.clouds.openstack import OpenStack

PORT = "Logical_Switch_Port"


@pytest.mark.parametrize(
    ("words", "phrase"),
    [
        (["ls-lb-del", "vlan110", Blank("LOAD_BALANCER")], "detach the load balancer from network vlan110"),
        (["set", PORT, "web", "options:requested-chassis=h2"], "give port web the binding host h2"),
        (["set", PORT, "web", "options:x=1"], "give port web the setting options:x=1"),
        (["remove", PORT, "web", "options", "requested-chassis"], "clear the binding host of port web"),
        (["add", "Port_Group", "servers", "ports", "web"], "add web to the ports of security group servers"),
        (["clear", PORT, "web", "parent_name"], "clear the trunk's parent port of port web"),
        (["--may-exist", "lr-route-add", "r", "::/0", "fd00::1"], "add a route to ::/0 via fd00::1 to router r"),
        (
            ["--", "lsp-del", "a", "--", "lsp-set-addresses", "b", "x", "y"],
            "delete port a, and give port b the addresses x, y",
        ),
        (["meter-add", "m", "drop"], "do the equivalent of `meter-add m drop`"),
    ],
)
def test_change_is_described_in_the_terms_of_neutron(words, phrase):
    assert (
        OpenStack().advice([nbctl(*words)])
        == f"correct this in Neutron (a change made only in OVN would not last): {phrase}"
    )
