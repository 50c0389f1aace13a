"""The interface of an adapter. Its defaults know nothing."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from enum import IntEnum
from typing import ClassVar

from pyovn.catalogue.fix import Fix, Rewrite, chained, command, notes_of, only_advice, with_blanks
from pyovn.core.value import Value
from pyovn.diagnostics.model.clouds import needs
from pyovn.diagnostics.model.clouds.changes import TERMS, in_terms
from pyovn.diagnostics.model.clouds.naming import NamedRow, PlacedPort, Surroundings
from pyovn.diagnostics.model.clouds.needs import Allow, Need
from pyovn.diagnostics.model.database.fetch import elements
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.view import OUTWARD, ReadNetwork
from pyovn.diagnostics.model.network.words import CIDR, any_address, cidr_note
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb

type Ids = Mapping[str, str]
"""The `external_ids` of a row."""


class Rank(IntEnum):
    """How far a word can be trusted to mean its object.

    A word means the objects of the highest rank, and is ambiguous among them.
    """

    NAME = 0
    """A tenant chooses it."""
    INSTANCE_ID = 1
    """The cloud usually assigns it, but a tenant can set it to another id."""
    ID = 2
    """The cloud assigns it, or keeps it unique."""


class Proposal(Value, frozen=True):
    """A cloud's answer to a `Need`."""

    sentence: str = ""
    """The cause in the cloud's words; empty if OVN's words are as good."""
    commands: tuple[Fix, ...] = ()
    advice: str = ""
    """The necessary change, if no command is safe."""


class Cloud:
    """A cloud management system."""

    title = ""
    names_rules = True
    """Whether `describe` identifies the rule behind an ACL."""
    terms: ClassVar[dict[str, str]] = {}
    """The cloud's words for tables, columns and keys. See `changes.TERMS`."""

    def owns(self, name: str, ids: Ids) -> bool:
        """Whether the cloud has made a row."""
        return False

    def describe(self, table: type[Table], name: str, ids: Ids) -> str:
        """The cloud's object behind one of its rows, such as `floating IP ID`; empty if there is none."""
        return ""

    def router_title(self, name: str) -> str:
        """The name for the group of VMs behind one of the cloud's routers; empty if there is none."""
        return self.describe(nb.LogicalRouter, name, {})

    def describe_holder(self, table: type[Table], name: str, acl_ids: Ids) -> str:
        """Like `describe`, for the switch or port group that has an ACL with these `external_ids`."""
        return self.describe(table, name, {})

    def name_of(self, row: NamedRow, around: Surroundings) -> str:
        """The most readable name of one of the cloud's rows; empty if its `name` column is as good.

        Other rows may get the same name.
        """
        return around.dns_name

    def short_id(self, row: NamedRow) -> str:
        """A part of the id of one of the cloud's rows, which tells it from others with the same readable name.

        Empty if its `name` column is short enough for that.
        """
        return ""

    def spellings(self, row: NamedRow) -> list[str]:
        """The generated words by which a sentence may refer to one of the cloud's rows."""
        return [row.name]

    def aliases(self, port: str, ids: Ids) -> dict[str, Rank]:
        """The other names by which a user may mean any port."""
        return {}

    def main_ports(self, ports: list[PlacedPort]) -> list[PlacedPort]:
        """Of the ports that have one name, those that the name means."""
        return ports

    def is_never_bound(self, ids: Ids) -> bool:
        """Whether any port only reserves an address."""
        return False

    def groups(self, ids: Ids) -> dict[str, Rank]:
        """The names of the cloud's groups that contain any port."""
        return {}

    def tenant(self, ids: Ids) -> dict[str, str]:
        """The `project` or the `namespace` of any port."""
        return {}

    def leaves_plugged(self, interface_ids: Ids) -> bool:
        """Whether the cloud leaves an interface on its bridge while the instance is shut off, or has just migrated."""
        return False

    def label(self, table: type[Table], ids: Ids) -> str:
        """The name that a user has given to any switch, router or port."""
        return ""

    def address_of(self, network: ReadNetwork, name: str) -> str:
        """The address of an object that is not a port; empty if none has this name."""
        return ""

    def service_name(self, balancer_ids: Ids) -> str:
        """The name for which `address_of` gives a VIP of a load balancer; empty if there is none."""
        return ""

    def address_rank(self, name: str) -> Rank:
        """The rank of a name for which `address_of` has an address."""
        return Rank.ID

    def name_server(self, network: ReadNetwork) -> str:
        """The DNS server of the machines that get none by DHCP."""
        return ""

    def reaction(self) -> str:
        """The reason why a change must be made in the cloud."""
        return "a change made only in OVN would not last"

    def advice(self, direct: Sequence[Fix], subject: str = "") -> str:
        """The advice for a cause that has no `Proposal`. `direct` would correct it in the northbound database."""
        if direct and isinstance(need := direct[0].details.need, Rewrite):
            return f"let {self.title} rewrite the row: {need.method}"
        terms = TERMS | self.terms
        changes = [phrase for each in direct for phrase in in_terms(each.change or (), terms)]
        advice = f"correct {subject or 'this'} in {self.title} ({self.reaction()})"
        return f"{advice}: {', and '.join(changes)}" if changes else advice

    def fix(self, network: ReadNetwork, need: Need, direct: Fix) -> Proposal:
        """The cloud's way to meet a need.

        `direct` would meet it in the northbound database. It has commands only if the rows prove that they are of the
        kind to which these commands apply.
        """
        return Proposal()

    def fix_for(self, network: ReadNetwork, direct: Fix) -> Proposal:
        """Like `fix`, unless the port or router that would be changed is not the cloud's."""
        match direct.details.need:
            case None:
                return Proposal()
            case (
                needs.EnablePort(port=port)
                | needs.EnableDhcp(port=port)
                | needs.AllowAddress(port=port)
                | needs.Connect(port=port)
            ):
                is_own = port.kind not in OUTWARD and self.owns(
                    port.name, ids_of(network, nb.LogicalSwitchPort, name=port.name)
                )
            case needs.Publish(port=port):
                is_own = self.owns(port.name, ids_of(network, nb.LogicalSwitchPort, name=port.name))
            case needs.EnableRouter(router=router) | needs.RemoveRoute(router=router) | needs.Masquerade(router=router):
                is_own = self.owns(router, ids_of(network, nb.LogicalRouter, name=router))
            case _:
                is_own = True
        return self.fix(network, direct.details.need, direct) if is_own else Proposal()

    def fix_in_one_line(self, network: ReadNetwork, direct: Fix, subject: str) -> Fix:
        """The replacement for a northbound change as one line for the shell, with its notes or the advice
        as a comment.
        """
        fix = self.fix_for(network, direct)
        if not fix.commands:
            return only_advice("; ".join((fix.advice or self.advice([direct], subject), *direct.details.notes)))
        return chained(*fix.commands, advice="; ".join(notes_of(fix.commands)))


def ids_of(network: ReadNetwork, table: type[Table], *, uuid: str = "", name: str = "") -> Ids:
    """The `external_ids` of a northbound row. They are not cached, because few answers need them."""
    condition = ["_uuid", "==", ["uuid", uuid]] if uuid else ["name", "==", name]
    (rows,) = network.northbound.fetch(table, [condition], ("_uuid", "external_ids"))
    return elements(rows[0], "external_ids")[0] if rows else {}


def port_with_ids(network: ReadNetwork, name: str) -> nb.LogicalSwitchPort | None:
    """The addresses, port security and `external_ids` of a switch port."""
    rows = network.northbound.where(
        nb.LogicalSwitchPort, "name", name, columns="name addresses port_security external_ids"
    )
    return rows[0] if rows else None


def port_groups(network: ReadNetwork, port: LogicalPort | None) -> list[nb.PortGroup]:
    """The port groups that contain a port, the smallest first."""
    row = network.northbound.named(nb.LogicalSwitchPort, port.name) if port else None
    groups = network.northbound.where(nb.PortGroup, "ports", row.uuid) if row else []
    return sorted(groups, key=lambda group: (len(group.ports), group.name))


def causing(rows: Iterable[object] | None, *words: object, notes: Iterable[str] = (), shell: str = "") -> Fix:
    """A cloud's command. `rows` are the arguments of `ovn-nbctl` that have the same effect; None if that is unknown."""
    change = None
    if rows is not None:
        change = tuple(word if isinstance(word, str) else str(word) for word in rows)
    marked = (with_blanks(word, CIDR) if type(word) is str else word for word in words)
    return command(*marked, is_northbound=True, change=change, notes=tuple(notes), shell=shell)


def prefix(address: str) -> str:
    if address == CIDR:
        return address
    length = 128 if ":" in address else 32
    return f"{address}/{length}"


def address_match(need: Allow, side: str) -> str:
    """The match for the address on the side `src` or `dst`."""
    address = need.source if side == "src" else need.destination
    return f"ip{need.version}.{side} == {any_address(need.version) if address == CIDR else address}"


def placeholder_notes(need: Allow) -> list[str]:
    return [cidr_note(need.version)] if CIDR in (need.source, need.destination) else []


def with_port(address: str, number: int) -> str:
    return f"[{address}]:{number}" if ":" in address else f"{address}:{number}"
