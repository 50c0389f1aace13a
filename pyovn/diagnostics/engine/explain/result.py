"""The result types of `pyovn why`. Their field names are the keys of its JSON output."""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum

from pyovn.catalogue.fault import Fault, Row, Stop, Strength
from pyovn.catalogue.fix import Fix, blanks_of, guesses_of, is_certain, is_testable
from pyovn.catalogue.kinds import Kind
from pyovn.core.value import Value, replace
from pyovn.diagnostics.engine.explain.probe_result import ProbeResult

NOT_ALWAYS = "not always: "
"""Begins a note about a load balancer backend or an ECMP route that fails while others work."""
PERHAPS_NOT_ALWAYS = "perhaps not always: "
"""Begins a note about a backend or route whose outcome is unknown, while others work."""
MAX_NAMES = 4
"""The number of names that a line of an answer shows without `--all`."""
OTHER_ZONE = ", unless another availability zone drops it"


class Hop(Value, frozen=True):
    """One step of a packet's path: a VM's port, a switch, a router, or an external network."""

    kind: str
    """`port`, `switch`, `router` or `outside`."""
    name: str
    """The name of the port, switch, router or network."""
    host: str = ""
    """The chassis that the packet is on. Empty if that is not determined."""
    inport: str = ""
    """The port by which the packet enters. Empty for a hop of kind `port`."""
    outport: str = ""
    """The port by which the packet leaves. Empty where the path ends."""
    uuid: str = ""
    """The UUID of the northbound row, for a switch or router."""
    zone: str = ""
    """The availability zone of a switch or router, if several zones were given."""


class Verdict(Enum):
    """Each value has the JSON keys `reached` and `certain`. Only `verdict.py` chooses among them."""

    YES = True, True
    UNCONFIRMED = True, False
    """*Unknown*, although the traffic passes according to the databases."""
    UNKNOWN = False, False
    NO = False, True

    def __init__(self, reached: bool, certain: bool) -> None:
        self.reached = reached
        self.certain = certain


class Target(Enum):
    """The kind of thing that has the address which was asked about."""

    PORT = "a logical port"
    ADDRESS = "a router, a VIP or a NAT rule"
    OUTSIDE = "no row"


class Arrival(Value, frozen=True):
    """The parts of a *yes*, from which its sentence is built."""

    target: str = ""
    """The words after "reaches", such as `web at 10.0.9.1, but only sometimes`."""
    kind: Target = Target.OUTSIDE
    leaves_zone: bool = False
    """Whether it holds only as far as this availability zone shows, because a packet leaves for another."""
    forwarder: str = ""
    """The machine that is only assumed to forward the packets, if there is one."""
    additions: str = ""
    """The end of the sentence, such as `, by IPv4 only`."""

    @property
    def phrase(self) -> str:
        """The target with its conditions."""
        return self.target + (OTHER_ZONE if self.leaves_zone else "") + self.additions


class Suggestion(Value, frozen=True):
    """The removal of one row, key or member that lets the traffic pass in a copy.

    It is always a guess, so scripts should not run it.
    """

    row: Row
    """The row that is removed or changed."""
    sentence: str
    """The part that is removed."""
    commands: tuple[Fix, ...]
    """The commands that remove it. Empty if a cloud owns the row, or if the removal closes traffic that works."""
    effect: str
    """The effect of the removal on a copy of the databases."""
    opens: tuple[str, ...]
    """The other traffic that the removal allows."""
    closes: tuple[str, ...]
    """The other traffic that the removal blocks."""


class Leads(Value, frozen=True):
    """The ways to find a better fix for a negative answer, which need a copy of the databases."""

    alternatives: tuple[Fault, ...] = ()
    """The fixes to test, in this order."""
    removals: tuple[Fault, ...] = ()
    """The removals to try if no fix works."""
    has_certain_fix: bool = False
    """Whether the northbound change has neither a blank nor a guess. A cloud's answer may have only advice instead."""
    is_forbidden: bool = False
    """Whether an ACL or port security drops the packet. To undo the change that has added one would take a protection
    away.
    """
    is_of_cloud: bool = False
    target: Target = Target.OUTSIDE

    def misses_target(self, other: Answer) -> bool:
        """Whether the *yes* for another state of the network is about something else, because that state lacks the
        target.
        """
        return (
            other.reached and self.target is not Target.OUTSIDE and (other.arrival or Arrival()).kind is not self.target
        )


class Answer(Value, frozen=True):
    """The answer to a question about one kind of packet."""

    source: str
    """The sender."""
    destination: str
    """The target."""
    traffic: str
    """The protocol and port, such as `tcp/5432`."""
    sentence: str
    """The first line of the text output, without the verdict."""
    way: tuple[Hop, ...] = ()
    """The path of the request, as far as the logical flows lead it. It may get less far: see `stop`."""
    back: tuple[Hop, ...] = ()
    """The path that the logical flows have for the reply, also if a fault of a host stops the request."""
    row: Row | None = None
    """The row that blocks the traffic, if there is one."""
    remedy: tuple[Fix, ...] = ()
    """The commands that would let the traffic pass, or pass through a backend or route that fails."""
    depends: tuple[str, ...] = ()
    """The conditions on which a *yes* depends. If a remedy was tried on a copy of the databases, the conditions on
    which its success depends.
    """
    notes: tuple[str, ...] = ()
    """Further findings on the path."""
    passes: str = ""
    """All traffic that passes between the endpoints. Set only if the user has not asked about specific traffic."""
    verdict: Verdict = Verdict.YES
    packet: str = ""
    """The microflow of a spoofed packet that gets through."""
    owner: tuple[str, ...] = ()
    """The cloud that owns the row, with its object."""
    effect: str = ""
    """The effect of the remedy on a copy of the databases. Empty if it was not tried."""
    opens: tuple[str, ...] = ()
    """The other traffic that the remedy allows."""
    closes: tuple[str, ...] = ()
    """The other traffic that the remedy blocks."""
    changes: tuple[object, ...] = ()
    """All traffic that the remedy changes, like the `reachability` of a preview."""
    advice: tuple[str, ...] = ()
    """The necessary change, if no command is known to be safe: a cloud owns the row, or the command has failed its
    test.
    """
    ports_briefly: tuple[str, ...] = ()
    """The ports that the texts may name, besides those of the path. Not in the JSON output."""
    tunnels: tuple[tuple[str, ...], ...] = ()
    """If the answer is *yes*, the sorted pairs of hosts between which the request or the reply takes a tunnel."""
    uplinks: tuple[str, ...] = ()
    """If the answer is *yes*, the hosts on which the request or the reply leaves for a physical network or arrives from
    one.
    """
    pipeline: tuple[str, ...] = ()
    """The paths and the result of a connection through a copy of the hosts, if one was needed or requested."""
    missing: tuple[str, ...] = ()
    """If the answer is *unknown*, the facts about the outside that would decide it."""
    always: bool | None = True
    """For a *yes*, whether it holds for every backend and route. None if that is unknown for some, and none is known to
    fail.
    """
    unchecked: str = ""
    """For a *yes*, a line about the hosts of the path for which nothing shows that they are alive."""
    incomplete: tuple[str, ...] = ()
    """A sentence for each availability zone that the path passes, and whose databases were not given."""
    zone: str = ""
    """If several availability zones were given, the one that has the row and needs the fix."""
    suggestion: Suggestion | None = None
    """If no fix has passed its test, a removal that has."""
    stop: Stop | None = None
    """For a *no*, the place at which the traffic stops. For *unknown*, the place beyond which it cannot be followed, if
    there is one.
    """
    leads: Leads | None = None
    """Not in the JSON output."""
    is_for_one_family: bool = False
    """Whether a *yes* holds for only one of IPv4 and IPv6, although both ends have both."""
    arrival: Arrival | None = None
    """The details of a *yes* that the logical flows give. Not in the JSON output."""
    awaits_twin: bool = False
    """Whether the twin could decide the answer, but was not allowed to run. Not in the JSON output."""
    probe: ProbeResult | None = None
    """With `--probe`, the packets that were sent and their outcome."""
    evidence: tuple[Fault, ...] = ()
    """All evidence that has been judged, in that order. Not in the JSON output."""
    reason: Fault | None = None
    """The evidence that heads the answer; None for a *yes* that rests on the databases alone. Not in the JSON output.

    If the verdict is `UNCONFIRMED`, this is the strongest doubt, while `sentence` still says that the traffic passes.
    """

    def continued(self, text: str) -> Answer:
        """The *yes* with an addition to its sentence."""
        arrival = self.arrival and replace(self.arrival, additions=self.arrival.additions + text)
        return replace(self, sentence=self.sentence + text, arrival=arrival)

    def evidence_of(self, kind: Kind) -> Fault | None:
        return next((fault for fault in self.evidence if fault.kind is kind), None)

    @property
    def reached(self) -> bool:
        """Whether the packet arrives and its reply returns, according to the databases. A *yes* needs `certain` too."""
        return self.verdict.reached

    @property
    def rests_on_assumption(self) -> bool:
        """Whether a loss follows from an assumption about the outside, which a real packet can refute."""
        return self.reason is not None and self.reason.strength is Strength.ASSUMPTION

    @property
    def needs_copy(self) -> bool:
        """Whether there is a fix to test, or a removal to try."""
        return is_testable(self.remedy) or bool(self.leads and (self.leads.alternatives or self.leads.removals))

    @property
    def may_be_in_log(self) -> bool:
        """Whether the database's log could show a cause that the present rows do not."""
        if self.leads is None or self.leads.is_forbidden or self.reached:
            return False
        return not is_certain(self.remedy) if self.effect else not self.leads.has_certain_fix

    @property
    def guesses(self) -> tuple[str, ...]:
        """A sentence for each guess on which the remedy rests."""
        return guesses_of(self.remedy)

    @property
    def blanks(self) -> tuple[str, ...]:
        """The placeholders in the remedy, for which the user must choose values."""
        return blanks_of(self.remedy)

    @property
    def run_on(self) -> tuple[str, ...]:
        """For each command of the remedy, the machine on which it must run: the name of a host, or a description if
        there are several or the host is not known. Empty for the machine on which the question was asked.
        """
        return tuple(fix.details.host for fix in self.remedy)

    @property
    def certain(self) -> bool:
        """False if the answer is *unknown*."""
        return self.verdict.certain


def notes_besides(reason: Fault, notes: Iterable[str]) -> tuple[str, ...]:
    """The notes of an answer that begins with `reason`. Several finders can yield one line, which is printed once."""
    _, *others = dict.fromkeys([reason.sentence, *notes])
    return tuple(others)
