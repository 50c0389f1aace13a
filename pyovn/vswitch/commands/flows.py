"""The commands that dump OpenFlow flows and megaflows, such as `bridge/dump-flows` and `dpctl/dump-flows`."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.openflow.match import Match
from pyovn.openflow.message import ALL_TABLES
from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.match_text import format_match, parse_match
from pyovn.vswitch.commands.command import Command, CommandRefused, bridge_of
from pyovn.vswitch.commands.datapaths import asked_datapath, datapath_command, datapath_of
from pyovn.vswitch.datapath import revalidator
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.rounds import in_effect, refresh_in_steps
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.model.dp_ports import datapath_name
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.sessions.statistics import sort_rules
from pyovn.vswitch.switch import Switch
from pyovn.vswitch.tables.flow_mods import select
from pyovn.vswitch.text.datapath_actions import Words
from pyovn.vswitch.text.megaflows import match_text, megaflow_text, ufid

FLUSHED = counter("dpif_flow_flush")
FETCHED = counter("dpif_flow_get")


def dump_rules(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`bridge/dump-flows BRIDGE`: print the OpenFlow flows of a bridge."""
    bridge = bridge_of(switch, words[-1], "Unknown bridge")
    rules = deque[Rule]()
    yield from _silently(refresh_in_steps(switch.ofproto, now))
    yield from _silently(switch.agent.run_alone(sort_rules(select(bridge, Match(), ALL_TABLES), rules)))
    yield "" if rules else "\n"
    while rules:
        rule = rules.popleft()
        head = []
        if rule.table:
            head.append(f"table_id={rule.table}")
        if rule.cookie:
            head.append(f"cookie={rule.cookie:#x}")
        head += [f"duration={max(0, int(now - rule.created))}s", f"n_packets={rule.packets}", f"n_bytes={rule.bytes}"]
        if match := format_match(rule.match, rule.priority):
            head.append(match)
        yield ", ".join(head) + f",actions={format_actions(rule.actions)}\n"


def _silently(steps: Steps) -> Iterator[str]:
    return ("" for _ in steps)


def dump_bridge_cache(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpif/dump-flows [-m] [--names | --no-names] BRIDGE`: print the megaflows of a bridge."""
    name = bridge_of(switch, words[-1]).name
    line = _printer(switch, words, now, " ")
    yield from _silently(refresh_in_steps(switch.ofproto, now))
    for each in in_effect(switch.ofproto, now):
        yield line(each) if each is not None and each.point.state.bridge == name else ""


def dump_cache(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/dump-flows [-m] [--names | --no-names] [DATAPATH] [filter=MATCH] [type=TYPE,…]`: print the megaflows.

    `dpctl/dump-flows --kernel [DATAPATH]` prints the kernel module's own flows.
    """
    ofproto = switch.ofproto
    name = asked_datapath(switch, [word for word in words if not word.startswith("-") and "=" not in word])
    if "--kernel" in words:
        yield from _dump_kernel_table(ofproto, words, now)
        return
    bridges = {bridge.name for bridge in ofproto.bridges.values() if datapath_of(bridge) == name}
    filters = []
    for key, _, value in (word.partition("=") for word in words if "=" in word):
        if key == "filter":
            filters.append(_filter(ofproto, value))
        elif key == "type" and set(value.split(",")) <= _OWN_TYPES | _OFFLOADED_TYPES:
            bridges = bridges if set(value.split(",")) & _OWN_TYPES else set()
        elif key != "pmd":
            raise CommandRefused(f"Failed to parse {key} ({value}) (Invalid argument)")
    heading = "" if name.startswith("system@") else "flow-dump from the main thread:\n"
    line = _printer(switch, words, now, ", ")
    yield from _silently(refresh_in_steps(ofproto, now))
    for each in in_effect(ofproto, now):
        if each is not None and each.point.state.bridge in bridges and all(passes(each) for passes in filters):
            yield heading + line(each)
            heading = ""
        else:
            yield ""


def _dump_kernel_table(ofproto: Ofproto, words: Sequence[str], now: float) -> Iterator[str]:
    table = ofproto.datapath.kernel_table
    if table is None:
        raise CommandRefused("--kernel needs the kernel module; dpif/show-provider says why it is not in use")
    for word in words:
        if "=" in word or (word.startswith("-") and word not in ("--kernel", "--names")):
            raise CommandRefused(f"--kernel cannot be combined with {word}")
    try:
        yield from table.lines(now)
    except OSError as error:
        raise CommandRefused(f"could not read the kernel's flows ({error.strerror})") from None


_OWN_TYPES = {"ovs", "non-offloaded", "all"}
_OFFLOADED_TYPES = {"tc", "dpdk", "offloaded", "partially-offloaded"}


def _filter(ofproto: Ofproto, text: str) -> Callable[[Megaflow], bool]:
    """A test of whether a megaflow matches a filter in OpenFlow syntax, judged by the packet that created the megaflow.

    The filter uses the datapath's port numbers.
    """
    try:
        match = parse_match(
            re.sub(r"\((.*?)\)", r"=\1", text), {number: name for name, number in ofproto.dp_ports.numbers.items()}
        )
    except ValueError as error:
        raise CommandRefused(f"Failed to parse filter ({error}) (Invalid argument)") from None

    def place(port: BridgePort | None) -> int:
        return ofproto.dp_ports.numbers.get(datapath_name(port), 0) if port else 0

    return lambda each: match.matches([place(each.point.origin), *each.key[1:]])


def _printer(switch: Switch, options: Sequence[str], now: float, separator: str) -> Callable[[Megaflow], str]:
    """A function that returns a megaflow's line in a dump, with `separator` after the UFID."""
    more = bool({"-m", "--more"} & set(options))
    words = Words(switch.ofproto, "--names" in options or (more and "--no-names" not in options))

    def line(each: Megaflow) -> str:
        return (
            f"{f'ufid:{ufid(each)}{separator}' if more else ''}"
            f"{megaflow_text(each, words, max(now, each.used), whole=more)}\n"
        )

    return line


def _named(switch: Switch, words: Sequence[str], now: float) -> Generator[str, None, Megaflow]:
    """Search in steps for the megaflow that the arguments name, by UFID or by its match as a dump prints it."""
    asked = next((word for word in reversed(words) if not word.startswith(("-", "pmd="))), "").split(", packets:")[0]
    spellings = [Words(switch.ofproto, names) for names in (False, True) if "(" in asked]
    for each in in_effect(switch.ofproto, now):
        if each is not None and (
            str(ufid(each)) in asked or asked in (match_text(each, spelling) for spelling in spellings)
        ):
            return each
        yield ""
    raise CommandRefused(f"no megaflow {asked} (No such file or directory)")


def show_megaflow(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/get-flow [-m] [DATAPATH] ufid:UFID`: print one megaflow."""
    FETCHED.count += 1
    megaflow = yield from _named(switch, words, now)
    yield _printer(switch, words, now, ", ")(megaflow)


def delete_megaflow(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/del-flow [DATAPATH] ufid:UFID | MATCH`: delete one megaflow."""
    megaflow = yield from _named(switch, words, now)
    revalidator.remove(switch.ofproto, [megaflow])


def detrace(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`ofproto/detrace UFID`: the OpenFlow flows that a megaflow was translated from."""
    megaflow = yield from _named(switch, words, now)
    lines = []
    for rule in megaflow.rules:
        head = (
            f"cookie={rule.cookie:#x}, duration={int(now - rule.created)}s, table={rule.table}, "
            f"n_packets={rule.packets}"
        )
        match = format_match(rule.match, rule.priority)
        lines.append(f"{head}, n_bytes={rule.bytes}, {match and f'{match} '}actions={format_actions(rule.actions)}")
    yield "".join(f"{line}\n" for line in lines)


def purge(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/del-flows` and `revalidator/purge`: deletes all megaflows."""
    FLUSHED.count += 1
    invalidate_all(switch.ofproto.changes, removes=True)
    # Packets paused for a controller can still resume after this, because they look up their recirculation points in
    # `by_id`.
    switch.ofproto.recirc_points.clear()
    while revalidator.remove_obsolete(switch.ofproto):
        yield ""


COMMANDS = (
    Command("bridge/dump-flows", "[--offload-stats] bridge", 1, 2, dump_rules),
    Command("dpif/dump-flows", "[-m] [--names | --no-names] bridge", 1, 9, dump_bridge_cache),
    Command("dpctl/dump-flows", "[-m] [--names] [--kernel] [dp] [filter=...] [type=...]", 0, 9, dump_cache),
    datapath_command("dpctl/get-flow", "[dp] ufid", 1, 4, show_megaflow),
    datapath_command("dpctl/del-flow", "[dp] flow", 1, 3, delete_megaflow),
    datapath_command("dpctl/del-flows", "[dp]", 0, 1, purge),
    Command("ofproto/detrace", "UFID", 1, 2, detrace),
    Command("revalidator/purge", "", 0, 0, purge),
)
