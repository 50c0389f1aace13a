"""The commands that dump OpenFlow flows and megaflows, such as `bridge/dump-flows` and `dpctl/dump-flows`."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice

from pyovn.core.coverage import counter
from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.match_text import format_match, parse_match
from pyovn.vswitch.commands.command import Command, CommandRefused, bridge_of
from pyovn.vswitch.commands.datapaths import asked_datapath, datapath_command, datapath_of
from pyovn.vswitch.datapath import revalidator
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.rounds import in_effect, refresh_in_slices
from pyovn.vswitch.model.bridge import every_rule
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.model.dp_ports import datapath_name
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.switch import Switch
from pyovn.vswitch.text.datapath_actions import Words
from pyovn.vswitch.text.megaflows import match_text, megaflow_text, ufid

FLUSHED, FETCHED = counter("dpif_flow_flush"), counter("dpif_flow_get")

LINES_PER_TURN = 100


def dump_rules(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`bridge/dump-flows BRIDGE`: print the OpenFlow flows of a bridge."""
    bridge = bridge_of(switch, words[-1], "Unknown bridge")

    def lines() -> Iterator[str]:
        rules = sorted(every_rule(bridge), key=lambda rule: (rule.table, -rule.priority))
        for rule in rules:
            head = [f"table_id={rule.table}"] if rule.table else []
            head += [f"cookie={rule.cookie:#x}"] if rule.cookie else []
            head += [f"duration={int(now - rule.created)}s", f"n_packets={rule.packets}", f"n_bytes={rule.bytes}"]
            match = format_match(rule.match, rule.priority)
            yield ", ".join([*head, *([match] if match else [])]) + f",actions={format_actions(rule.actions)}\n"
        yield "" if rules else "\n"

    return _in_slices(switch.ofproto, lines(), now)


def _in_slices(ofproto: Ofproto, lines: Iterator[str], now: float) -> Iterator[str]:
    """Update the flow statistics, and then generate the lines in batches."""
    yield from ("" for _ in refresh_in_slices(ofproto, now))
    while some := list(islice(lines, LINES_PER_TURN)):
        yield "".join(some)


def dump_bridge_cache(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpif/dump-flows [-m] [--names | --no-names] BRIDGE`: print the megaflows of a bridge."""
    ofproto, name = switch.ofproto, bridge_of(switch, words[-1]).name
    found = [each for each in in_effect(ofproto, now) if each.point.state.bridge == name]
    return _in_slices(ofproto, _lines(switch, found, words, now, " "), now)


def dump_cache(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/dump-flows [-m] [--names | --no-names] [DATAPATH] [filter=MATCH] [type=TYPE,…]`: print the megaflows."""
    ofproto, name = switch.ofproto, asked_datapath(switch, [word for word in words if not word.startswith("-") and "=" not in word])
    bridges = {bridge.name for bridge in ofproto.bridges.values() if datapath_of(bridge) == name}
    megaflows = [each for each in in_effect(ofproto, now) if each.point.state.bridge in bridges]
    for key, _, value in (word.partition("=") for word in words if "=" in word):
        if key == "filter":
            megaflows = _filtered(ofproto, megaflows, value)
        elif key == "type" and set(value.split(",")) <= _OWN_TYPES | _OFFLOADED_TYPES:
            megaflows = megaflows if set(value.split(",")) & _OWN_TYPES else []
        elif key != "pmd":
            raise CommandRefused(f"Failed to parse {key} ({value}) (Invalid argument)")
    heading = "flow-dump from the main thread:\n" if megaflows and not name.startswith("system@") else ""
    return _in_slices(ofproto, chain((heading,), _lines(switch, megaflows, words, now, ", ")), now)


_OWN_TYPES = {"ovs", "non-offloaded", "all"}
_OFFLOADED_TYPES = {"tc", "dpdk", "offloaded", "partially-offloaded"}


def _filtered(ofproto: Ofproto, megaflows: Iterable[Megaflow], text: str) -> list[Megaflow]:
    """The megaflows that match a filter in OpenFlow syntax, judged by the packet that created each megaflow. The filter uses the
    datapath's port numbers.
    """
    try:
        match = parse_match(re.sub(r"\((.*?)\)", r"=\1", text), {number: name for name, number in ofproto.dp_ports.numbers.items()})
    except ValueError as error:
        raise CommandRefused(f"Failed to parse filter ({error}) (Invalid argument)") from None

    def place(port: BridgePort | None) -> int:
        return ofproto.dp_ports.numbers.get(datapath_name(port), 0) if port else 0

    return [each for each in megaflows if match.matches([place(each.point.origin), *each.key[1:]])]


def _lines(switch: Switch, megaflows: Iterable[Megaflow], options: Sequence[str], now: float, separator: str) -> Iterator[str]:
    """The lines of a megaflow dump, with `separator` after the UFID. Megaflows that are removed during a long dump are left out."""
    more = bool({"-m", "--more"} & set(options))
    words = Words(switch.ofproto, "--names" in options or (more and "--no-names" not in options))
    for each in filter(switch.ofproto.changes.every.__contains__, megaflows):
        yield f"{f'ufid:{ufid(each)}{separator}' if more else ''}{megaflow_text(each, words, max(now, each.used), whole=more)}\n"


def _named(switch: Switch, words: Sequence[str], now: float) -> Megaflow:
    """The megaflow that the arguments name, by UFID or by its match as a dump prints it."""
    asked = next((word for word in reversed(words) if not word.startswith(("-", "pmd="))), "").split(", packets:")[0]
    spellings = [Words(switch.ofproto, names) for names in (False, True)]
    for each in in_effect(switch.ofproto, now):
        if str(ufid(each)) in asked or ("(" in asked and asked in (match_text(each, spelling) for spelling in spellings)):
            return each
    raise CommandRefused(f"no megaflow {asked} (No such file or directory)")


def show_megaflow(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/get-flow [-m] [DATAPATH] ufid:UFID`: print one megaflow."""
    FETCHED.count += 1
    return "".join(_lines(switch, [_named(switch, words, now)], words, now, ", "))


def delete_megaflow(switch: Switch, words: list[str], now: float) -> str:
    """`dpctl/del-flow [DATAPATH] ufid:UFID | MATCH`: delete one megaflow."""
    revalidator.remove(switch.ofproto, [_named(switch, words, now)])
    return ""


def detrace(switch: Switch, words: list[str], now: float) -> str:
    """`ofproto/detrace UFID`: the OpenFlow flows that a megaflow was translated from."""
    lines = []
    for rule in _named(switch, words, now).rules:
        head = f"cookie={rule.cookie:#x}, duration={int(now - rule.created)}s, table={rule.table}, n_packets={rule.packets}"
        match = format_match(rule.match, rule.priority)
        lines.append(f"{head}, n_bytes={rule.bytes}, {match and f'{match} '}actions={format_actions(rule.actions)}")
    return "".join(f"{line}\n" for line in lines)


def purge(switch: Switch, words: list[str], now: float) -> Iterator[str]:
    """`dpctl/del-flows` and `revalidator/purge`: deletes all megaflows."""
    FLUSHED.count += 1
    invalidate_all(switch.ofproto.changes, removes=True)
    # Packets paused for a controller can still resume after this, because they look up their recirculation points in `by_id`.
    switch.ofproto.recirc_points.clear()
    while revalidator.remove_obsolete(switch.ofproto):
        yield ""


COMMANDS = (
    Command("bridge/dump-flows", "[--offload-stats] bridge", 1, 2, dump_rules),
    Command("dpif/dump-flows", "[-m] [--names | --no-names] bridge", 1, 9, dump_bridge_cache),
    Command("dpctl/dump-flows", "[-m] [--names] [dp] [filter=...] [type=...]", 0, 9, dump_cache),
    datapath_command("dpctl/get-flow", "[dp] ufid", 1, 4, show_megaflow),
    datapath_command("dpctl/del-flow", "[dp] flow", 1, 3, delete_megaflow),
    datapath_command("dpctl/del-flows", "[dp]", 0, 1, purge),
    Command("ofproto/detrace", "UFID", 1, 2, detrace),
    Command("revalidator/purge", "", 0, 0, purge),
)
