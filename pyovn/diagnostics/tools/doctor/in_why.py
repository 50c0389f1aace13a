"""The meaning that the faults of a check of `pyovn doctor` have for an answer of `pyovn why`."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from enum import Flag, auto
from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.tools.doctor.node import Node

type Test = Callable[[Node], Iterator[Fault]]


class Link(Flag):
    """The links of a host that a packet can use."""

    NONE = 0
    TUNNEL = auto()
    UPLINK = auto()


class InWhy(NamedTuple):
    """By default, a fault turns a *yes* into *unknown* if the path passes its host, or its `port` if it has one."""

    test: Test | None = None
    """The part of the check that `why` runs; None for all of it."""
    causes_others: bool = False
    """Whether its fault makes other checks fail too, so that it comes first. Such a check needs no flows."""
    explains_no: bool = False
    """Whether its fault can be the real cause when the databases give a *no*."""
    misleads: bool = False
    """Whether its fault makes the databases unreliable: the recorded BFD states and port bindings may then differ from
    how packets are really forwarded.
    """
    links: Link = Link.NONE
    """If the fault concerns only some links of the host, those links."""
    has_relevant_notes: bool = False
    """Whether the path of an answer can show that a note is a fault after all."""
    reaches_subports: bool = True
    """Whether the fault of a port also concerns the ports that use its device."""
    is_about_bridged_frames: bool = False
    """Whether the fault of a port concerns only the frames that reach it over a provider bridge."""
