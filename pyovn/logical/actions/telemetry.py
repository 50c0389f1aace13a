"""Actions for QoS and monitoring: queues, meters, samples."""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.logical.actions.environment import EncodeEnvironment, OpenFlowActions
from pyovn.logical.actions.reader import Reader, format_ref, subfield_of
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import FieldRef
from pyovn.openflow import action as openflow

MAX_QUEUE = 61440
COOKIE = "cookie"
"""`$cookie` as an observation point stands for the first 32 bits of the logical flow's UUID."""


class SetQueue(Value, frozen=True):
    """`set_queue(QUEUE);`: choose the queue of the physical port."""

    queue: int

    def format(self) -> str:
        return f"set_queue({self.queue});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        return [openflow.SetQueue(self.queue)]


class SetMeter(Value, frozen=True):
    """`set_meter(RATE, BURST);`: drop packets above a rate, in kbit/s and kbit."""

    rate_kbps: int
    burst_kb: int = 0

    def format(self) -> str:
        return f"set_meter({self.rate_kbps}, {self.burst_kb});" if self.burst_kb else f"set_meter({self.rate_kbps});"

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """A meter that drops traffic above the rate. The cookie in its name gives each logical flow its own meter."""
        flags, burst = ("kbps burst", f" burst_size={self.burst_kb}") if self.burst_kb else ("kbps", "")
        text = f"__string: cookie={environment.cookie:#x} {flags} stats bands=type=drop rate={self.rate_kbps}{burst}"
        return [openflow.Meter(environment.meter_id(text))]


class Sample(Value, frozen=True):
    """`sample(probability=N, collector_set=N, obs_domain=N, obs_point=N | $cookie | FIELD);`: send an IPFIX record of
    the packet.
    """

    probability: int
    collector_set: int = 0
    domain: int = 0
    point: int | str | FieldRef = 0

    def format(self) -> str:
        if isinstance(self.point, FieldRef):
            point = format_ref(self.point)
        elif self.point == COOKIE:
            point = f"${self.point}"
        else:
            point = str(self.point)
        return (
            f"sample(probability={self.probability},collector_set={self.collector_set},obs_domain={self.domain},"
            f"obs_point={point});"
        )

    def encode(self, environment: EncodeEnvironment) -> OpenFlowActions:
        """`sample`, with the datapath's tunnel key in the observation domain id.

        No actions if the collector set does not exist on this chassis.
        """
        if self.collector_set and not environment.has_collector_set(self.collector_set):
            return []
        domain = self.domain << 24 | environment.datapath_key & 0xFFFFFF
        if isinstance(self.point, FieldRef):
            point: int | openflow.Subfield = subfield_of(self.point)
        else:
            point = environment.cookie if isinstance(self.point, str) else self.point
        return [openflow.Sample(self.probability, self.collector_set, domain, point)]


def read_set_queue(reader: Reader) -> SetQueue:
    """Parse `set_queue(QUEUE)`."""
    cursor = reader.cursor
    cursor.at += 1
    cursor.expect("(")
    queue = reader.plain_number()
    if queue is None:
        raise cursor.error("expecting `;'")
    cursor.expect(")")
    if queue > MAX_QUEUE:
        raise LogicalError(f"Queue ID {queue} for set_queue is not in valid range 0 to {MAX_QUEUE}.")
    return SetQueue(queue)


def read_set_meter(reader: Reader) -> SetMeter:
    """Parse `set_meter(RATE)` or `set_meter(RATE, BURST)`."""
    cursor = reader.cursor
    cursor.at += 1
    cursor.expect("(")
    rate = reader.number("rate")
    if not rate:
        raise LogicalError("Rate 0 for set_meter is not in valid.")
    burst = reader.number("burst") if cursor.match(",") else 0
    cursor.expect(")")
    return SetMeter(rate, burst)


def _read_point(reader: Reader) -> int | str | FieldRef:
    cursor = reader.cursor
    number = reader.plain_number()
    if number is not None:
        return number
    if cursor.kind == "$" and cursor.token.name == COOKIE:
        cursor.at += 1
        return COOKIE
    ref = reader.field()
    reader.check(ref, 32)
    return ref


def _read_sample_argument(reader: Reader, arguments: dict[str, int | str | FieldRef]) -> None:
    cursor = reader.cursor
    name = cursor.token.name
    if name not in ("probability", "collector_set", "obs_domain", "obs_point"):
        raise cursor.error("unknown argument")
    cursor.at += 1
    cursor.expect("=")
    token = cursor.token
    if name == "obs_point":
        arguments["point"] = _read_point(reader)
        return
    value = reader.number(name)
    if name == "obs_domain" and value > 0xFF:
        raise LogicalError(f"Syntax error at {token} obs_domain must be 8-bit long.")
    if name == "collector_set" and value > 0xFFFFFFFF:
        raise LogicalError(f"Syntax error at {token} collector_set must be 32-bit long.")
    if name == "probability" and value > 0xFFFF:
        raise LogicalError(f"Syntax error at {token} expecting probability.")
    arguments["domain" if name == "obs_domain" else name] = value


def read_sample(reader: Reader) -> Sample:
    cursor = reader.cursor
    cursor.at += 1
    cursor.expect("(")
    arguments: dict[str, int | str | FieldRef] = {}
    while not cursor.match(")"):
        _read_sample_argument(reader, arguments)
        cursor.match(",")
    probability, collector, domain = (arguments.get(name, 0) for name in ("probability", "collector_set", "domain"))
    assert isinstance(probability, int) and isinstance(collector, int) and isinstance(domain, int)
    if not probability:
        raise LogicalError("probability must be greater than zero")
    return Sample(probability, collector, domain, arguments.get("point", 0))
