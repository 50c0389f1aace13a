"""Mistakes in dynamic-routing and EVPN options."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from pyovn.catalogue.entries import with_member
from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, nbctl
from pyovn.northd.router.dynamic_routing import KINDS, REDISTRIBUTE
from pyovn.northd.settings import number64
from pyovn.northd.switch.evpn import INTERFACES, MAX_VNI, SWITCHES, VNI, fits
from pyovn.query import Engine, some
from pyovn.schemas.nb import LogicalRouter, LogicalRouterPort, LogicalSwitch


def _kinds(table: str, name: str, options: dict[str, str]) -> Iterator[Fault]:
    words = options.get(REDISTRIBUTE, "").split(",")
    for word in words:
        if word and word not in KINDS:
            fact = f"unknown {REDISTRIBUTE} option '{word}'; there are {', '.join(KINDS)}"
            yield row_fault(
                table,
                name,
                fact,
                nbctl(
                    "set", table, name, f"options:{REDISTRIBUTE}=" + with_member(words, Blank("KIND"), instead_of=word)
                ),
                unknown=f"options:{REDISTRIBUTE}={word}",
            )


def router(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports unknown values in a router's `dynamic-routing-redistribute`."""
    row = db.get(LogicalRouter, ref)
    return _kinds("Logical_Router", row.name, row.options) if row else iter(())


def port(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports unknown values in a router port's `dynamic-routing-redistribute`."""
    row = db.get(LogicalRouterPort, ref)
    return _kinds("Logical_Router_Port", row.name, row.options) if row else iter(())


def switch(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports an invalid VNI, and EVPN device names that are missing or too long."""
    row = db.get(LogicalSwitch, ref)
    config = row.other_config if row else {}
    name = row.name if row else ""
    if not 0 <= number64(config, VNI, -1) <= MAX_VNI:
        fact = f'{VNI} "{config.get(VNI)}" is not a VNI; it must be from 0 to {MAX_VNI}'
        yield row_fault(
            "Logical_Switch", name, fact, nbctl("set", "Logical_Switch", ref, f"other_config:{VNI}=" + Blank("VNI"))
        )
        return
    for option in INTERFACES:
        remedy = nbctl("set", "Logical_Switch", ref, f"other_config:{option}=" + Blank("DEVICE"))
        if option not in config:
            yield row_fault(
                "Logical_Switch", name, f"Missing {option}; without it, chassis exchange no MAC addresses", remedy
            )
        elif not fits(option, config[option]):
            yield row_fault(
                "Logical_Switch", name, f"{option} {config[option]} is too long for an interface name", remedy
            )


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (some(LogicalRouter, lambda row: REDISTRIBUTE in row.options), router),
    (some(LogicalRouterPort, lambda row: REDISTRIBUTE in row.options), port),
    (SWITCHES, switch),
)
"""The checks of this module, each with the table or collection whose items it checks."""
