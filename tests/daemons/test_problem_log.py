"""ovn-northd warns only about the problems that last."""

from pyovn.daemons.problem_log import GRACE_S
from pyovn.lab import Network

HALF_A_LINK = "ovn-nbctl --wait=sb ls-add net -- lr-add gw -- lsp-add-router-port net net-gw gw-net"


def levels_of(caplog, text):
    return [record.levelname for record in caplog.records if text in record.message]


def network_with_half_a_link(caplog):
    caplog.set_level("INFO", "ovn_northd")
    network = Network()
    network.node("central", "192.168.0.1", central=True)
    network.must("central", HALF_A_LINK)
    network.wait(1)
    return network


def test_row_that_is_completed_soon_gets_no_warning(caplog):
    network = network_with_half_a_link(caplog)
    network.must("central", "ovn-nbctl lrp-add gw gw-net 02:00:00:00:00:01 10.0.0.1/24")
    network.wait(2 * GRACE_S)
    assert levels_of(caplog, "there is no router port") == ["INFO"]
    assert levels_of(caplog, "ovn-nbctl problems") == []


def test_lasting_problem_gets_one_warning_with_its_fix(caplog):
    network = network_with_half_a_link(caplog)
    network.wait(GRACE_S)
    assert levels_of(caplog, "lrp-add ROUTER gw-net") == ["WARNING"]
    network.must("central", "ovn-nbctl ls-add other")
    network.wait(2 * GRACE_S)
    assert levels_of(caplog, "there is no router port") == ["INFO", "WARNING"]
    assert levels_of(caplog, "ovn-nbctl problems") == ["WARNING"]


def test_paused_instance_does_not_warn(caplog):
    network = network_with_half_a_link(caplog)
    network.must("central", "ovn-appctl -t ovn-northd pause; ovn-nbctl lsp-del net-gw")
    network.wait(2 * GRACE_S)
    assert levels_of(caplog, "there is no router port") == ["INFO"]
