"""The obstacles to yielding, in states that last too briefly for the lab."""

import pytest

from pyovn.controller.binding.duties import Duty
from pyovn.controller.facts import GATEWAY, Yielding, store
from pyovn.controller.gateway.exchange import Contact, Partner
from pyovn.controller.gateway.status import Status
from pyovn.controller.gateway.succession import obstacle_of
from pyovn.schemas import sb
from tests.controller.ha_peers import peers
from tests.controller.rows import OURS, feed, uuid

STANDBY = uuid(0x10)


@pytest.mark.parametrize(("is_new", "obstacle"), [(True, ""), (False, "hv2 is down")])
def test_after_a_boot_the_standby_may_answer_before_its_bfd_session_is_up(is_new, obstacle):
    db = peers("down", "up")
    feed(db, sb.Chassis, STANDBY, name="hv2", other_config={"is-pyovn": "true"})
    store(db, Yielding, GATEWAY, Yielding())
    store(db, Partner, STANDBY, Partner(Contact.ANSWERS, is_new, Status()))
    assert obstacle_of(db, Duty((OURS, STANDBY), frozenset())) == obstacle
