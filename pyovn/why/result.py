"""The answer to "does this reach that, and why?", for programs and people."""

from __future__ import annotations

from pyovn.core.value import Value


class Hop(Value, frozen=True):
    """A place on a packet's way: a port with a machine, a switch, a router, or a network outside."""

    kind: str
    """`port`, `switch`, `router` or `outside`."""
    name: str
    host: str = ""
    """The chassis where the packet is; empty if any can be."""
    inport: str = ""
    """The port by which the packet comes in; empty for a port itself."""
    outport: str = ""
    """The port by which it leaves; empty where it ends."""
    uuid: str = ""
    """The northbound row of a switch or router."""


class Row(Value, frozen=True):
    """The row that decides."""

    table: str
    name: str
    """Its name, or what people recognize it by."""
    column: str
    uuid: str = ""


class Answer(Value, frozen=True):
    """The whole answer."""

    source: str
    destination: str
    traffic: str
    reached: bool
    sentence: str
    way: tuple[Hop, ...] = ()
    """The way there; for a no until the place where it ends."""
    back: tuple[Hop, ...] = ()
    """The way of the reply."""
    row: Row | None = None
    remedy: tuple[str, ...] = ()
    """For a no: the commands that would change it."""
    depends: tuple[str, ...] = ()
    """What a yes depends on, or a remedy that was tried."""
    notes: tuple[str, ...] = ()
    """What else was seen on the way."""
    passes: str = ""
    """All traffic that passes between the two, if the question names none."""
    certain: bool = True
    """False for a no that depends on what no database knows, and for a yes by a host that may be off."""
    packet: str = ""
    """The microflow of a packet that its sender has chosen to get through."""
    owner: tuple[str, ...] = ()
    """The object of Neutron or Kubernetes behind the row, and the command that would change that."""
    effect: str = ""
    """What the remedy does in a copy of the databases; empty if it was not tried."""
    opens: tuple[str, ...] = ()
    closes: tuple[str, ...] = ()
    """The other traffic that it lets through, and that it stops."""


class Cause(Value, frozen=True):
    """Something that keeps a packet from arriving."""

    sentence: str
    row: Row | None = None
    remedy: tuple[str, ...] = ()
    certain: bool = True
    owner: tuple[str, ...] = ()


class Unclear(Exception):
    """The question cannot be answered: a name fits nothing or too much, or the traffic is not understood. The text says what would."""
