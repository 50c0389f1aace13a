"""The switch properties (*traits*) that the common switch flows depend on.

Switches with equal traits share these flows, which are generated only once.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.northd import topology
from pyovn.northd.copp import controller_meter
from pyovn.northd.load_balancers import is_stateless
from pyovn.northd.switch.acl_policy import Policy, policy_of
from pyovn.query import Engine
from pyovn.schemas.nb_settings import SwitchConfig


class Switching(NamedTuple):
    """The switch settings that affect its default, port security and multicast flows."""

    carries_vlans: bool
    floods_requests: bool
    """Routers get all ARP requests and neighbor solicitations (`broadcast-arps-to-all-routers`)."""
    monitor_meter: str | None


def switching(db: Engine, ref: str) -> Switching | None:
    """The `Switching` traits of a switch; None if it does not exist or has no tunnel key."""
    switch = topology.switch(db, ref)
    if switch is None:
        return None
    floods_requests = SwitchConfig.broadcast_arps_to_all_routers(switch.other_config)
    return Switching(switch.carries_vlans, floods_requests, controller_meter(db, ref, "svc-monitor"))


class Filtering(NamedTuple):
    """The switch settings that affect the fixed flows of its ACL and load balancer stages."""

    policy: Policy
    is_stateless: bool
    """`enable-stateless-acl-with-lb` is set."""
    reject_meter: str | None


def filtering(db: Engine, ref: str) -> Filtering | None:
    """The `Filtering` traits of a switch; None if it does not exist or has no tunnel key."""
    if topology.switch(db, ref) is None:
        return None
    return Filtering(policy_of(db, ref), is_stateless(db, ref), controller_meter(db, ref, "reject"))
