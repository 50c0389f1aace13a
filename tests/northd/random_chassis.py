"""Generates random southbound commands that imitate chassis: registering, binding ports, and reporting
learned state.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from random import Random

FEATURES = (
    "ct-no-masked-label",
    "mac-binding-timestamp",
    "ovn-ct-lb-related",
    "fdb-timestamp",
    "ct-commit-nat-v2",
    "ls-dpg-column",
)
"""Some of the features that a chassis can announce in `other_config`."""


class Chassis:
    """Generates commands for two chassis. A command that names a missing row fails, and its failure is ignored."""

    def __init__(self, random: Random) -> None:
        self.random = random

    def arrive(self) -> Iterator[str]:
        """The command that registers both chassis."""
        yield "ovn-sbctl chassis-add hv0 geneve 127.0.0.1 -- chassis-add hv1 geneve 127.0.0.2"

    def next(self) -> str:
        """A random shell command."""
        return f"{self.random.choice(SAYINGS)(self)} || true"

    def number(self, high: int) -> int:
        """A random number below `high`."""
        return self.random.randrange(high)

    def name(self) -> str:
        """The name of a random chassis."""
        return f"hv{self.number(2)}"

    def claim(self) -> str:
        """Bind a switch port to a chassis."""
        return f"ovn-sbctl --may-exist lsp-bind p{self.number(12)} {self.name()}"

    def release(self) -> str:
        """Unbind a switch port."""
        return f"ovn-sbctl --if-exists lsp-unbind p{self.number(12)}"

    def take(self) -> str:
        """Bind a router port or its chassis-redirect port to a chassis."""
        port = self.random.choice((f"cr-rp{self.number(8)}", f"rp{self.number(8)}"))
        return f"ovn-sbctl --may-exist lsp-bind {port} {self.name()}"

    def learn_neighbor(self) -> str:
        """Add a MAC binding to a router."""
        datapath = f"$(ovn-sbctl --bare --columns _uuid find Datapath_Binding external_ids:name=lr{self.number(4)})"
        who = f"logical_port=rp{self.number(8)} ip=10.0.0.{self.number(9)} mac=00:00:00:00:0a:0{self.number(9)}"
        return f"ovn-sbctl create MAC_Binding {who} datapath={datapath}"

    def learn_route(self) -> str:
        """Add a learned route to a router port."""
        binding = f"find Port_Binding logical_port=rp{self.number(8)}"
        where = (
            f"datapath=$(ovn-sbctl --bare --columns datapath {binding}) logical_port=$(ovn-sbctl --bare --columns "
            f"_uuid {binding})"
        )
        return (
            f"ovn-sbctl create Learned_Route {where} ip_prefix=172.21.{self.number(3)}.0/24 "
            f"nexthop=10.0.0.{self.number(9)}"
        )

    def can(self) -> str:
        """Turn a chassis feature on or off."""
        return (
            f"ovn-sbctl set Chassis {self.name()} "
            f"other_config:{self.random.choice(FEATURES)}={self.random.choice(('true', 'false'))}"
        )

    def join_group(self) -> str:
        """Report that a port has joined a multicast group."""
        port = f"p{self.number(12)}"
        name = self.name()
        binding = f"find Port_Binding logical_port={port}"
        chassis = f"$(ovn-sbctl --bare --columns _uuid find Chassis name={name})"
        columns = (
            f"address=239.0.0.{self.number(3)} datapath=$(ovn-sbctl --bare --columns datapath {binding}) "
            f"chassis={chassis} chassis_name={name} ports=$(ovn-sbctl --bare --columns _uuid {binding})"
        )
        return f"ovn-sbctl create IGMP_Group {columns}"


SAYINGS: tuple[Callable[[Chassis], str], ...] = (
    Chassis.claim, Chassis.claim, Chassis.claim, Chassis.release, Chassis.take, Chassis.learn_neighbor,
    Chassis.learn_route, Chassis.can, Chassis.join_group,
)  # fmt: skip
