"""`pyovn why --probe`, `--capture` and `--size`. Each asks about one packet, and amends the answer that the
databases give.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from typing import TYPE_CHECKING

from pyovn.cli.client import CommandError
from pyovn.commands.call import Call
from pyovn.commands.databases import NORTHBOUND, SOUTHBOUND
from pyovn.commands.why.replies import about_pair
from pyovn.core.number import whole_number
from pyovn.core.printable import printable
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.answer import is_one_kind, traffic_of
from pyovn.diagnostics.engine.explain.from_words import SERVICES
from pyovn.diagnostics.engine.explain.question import PacketKind, Question, kind_of
from pyovn.diagnostics.engine.explain.size import with_size
from pyovn.diagnostics.model.database.fetch import typed
from pyovn.diagnostics.model.endpoints.groups import is_name, single_end
from pyovn.diagnostics.model.endpoints.lookup import unknown_name
from pyovn.diagnostics.model.network.errors import CannotCheck, Unclear
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.probe_host import NodeProbeHost
from pyovn.diagnostics.tools.probe.asking import Asked, probe_question, watch_question
from pyovn.diagnostics.tools.probe.outcome import Outcome, with_outcome
from pyovn.diagnostics.tools.probe.plan import sending_port
from pyovn.diagnostics.tools.probe.southbound_only import fetch_among, rows_of_sender, without_rows
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.packet.flow import UDP
from pyovn.schemas import nb, sb, vswitch
from pyovn.schemas.vswitch_settings import HostIds

if TYPE_CHECKING:
    from pyovn.diagnostics.engine.explain.probe_result import ProbeResult
    from pyovn.diagnostics.engine.explain.result import Answer
    from pyovn.diagnostics.tools.doctor.system import System

SIZES = range(68, 65536)
_CONFLICTS = {
    "capture": ("probe", "size", "history", "backup", "packets", "no-hosts"),
    "probe": ("history", "backup", "packets", "no-hosts"),
    "size": ("history", "backup", "packets"),
}


def _main_option(options: Mapping[str, str]) -> str:
    return next(option for option in _CONFLICTS if option in options)


def check_options(call: Call) -> None:
    """Raise `CommandError` if one of these options does not go with the other options."""
    options = call.options
    if "size" in options and whole_number(options["size"], 0) not in SIZES:
        raise CommandError(f"--size={options['size']}: the size of an IP packet is {SIZES[0]} to {SIZES[-1]} bytes")
    main = _main_option(options)
    if main != "size" and (
        call.databases.bundle or any(call.databases.is_file(each) for each in (NORTHBOUND, SOUTHBOUND))
    ):
        raise CommandError(
            f"--{main} needs the running databases of this host's zone, "
            "because it must know which ports the host has now"
        )
    for option, conflicts in _CONFLICTS.items():
        for other in conflicts:
            if option in options and other in options:
                raise CommandError(f"--{option} does not go with --{other}")


def use_database_of_host(call: Call) -> bool:
    """On a host without the databases, default to the southbound server and the TLS files of its `ovn-controller`.
    Returns whether there is no northbound database then.
    """
    if not call.host.can_be_examined():
        return False
    databases = call.databases
    with closing(call.host.system()) as system:
        node = Node(system, call.env, {})
        try:
            if not node.has_switch or node.has_northbound_server:
                return False
            remote = (
                databases.remote(SOUTHBOUND) if databases.is_named(SOUTHBOUND) else HostIds.ovn_remote(node.settings)
            )
            tls_files = node.client_tls_files() if "ssl:" in remote else {}
        except CannotCheck:
            return False
    if not remote:
        return False
    databases.use_southbound(remote, tls_files)
    _check_southbound(call)
    return not databases.is_named(NORTHBOUND)


def _check_southbound(call: Call) -> None:
    """Raise `CommandError` after a short time if this host is cut off, as the one at the end of a dead tunnel may well
    be.
    """
    try:
        with closing(call.host.system()) as system:
            call.databases.node_for_question(system).try_southbound(call.databases.remote(SOUTHBOUND))
    except CannotCheck as error:
        raise CommandError(f"cannot probe without the southbound database: {error}; run pyovn doctor") from None


def run(
    call: Call,
    words: list[str],
    interfaces: list[dict[str, object]],
    add_local_faults: Callable[[Answer], Answer],
    *,
    lacks_northbound: bool,
) -> int:
    """Print the answer, and return the exit status."""
    size = whole_number(call.options.get("size", "0"))
    options = {**call.options, "no-preview": ""} if lacks_northbound else call.options
    probes: list[tuple[Outcome, ProbeResult]] = []

    def ask(network: ReadNetwork) -> tuple[int, str]:
        asked = _asked(network, words, options, typed_rows(vswitch.Interface, interfaces))

        def amend(found: Answer) -> Answer:
            if lacks_northbound:
                found = without_rows(asked.question, found, is_pair=not asked.service)
            if size:
                found = with_size(asked.question, found, size)
            found = add_local_faults(found)
            if _main_option(options) == "size":
                return found
            # An answer is made again after the test of its fix, but its probe is sent only once.
            if not probes:
                probes.append(_probe(call, asked, found, words))
            return with_outcome(found, *probes[0])

        if "probe" in options:
            sending_port(asked.question)
        elif lacks_northbound and asked.question.start.port is None:
            raise Unclear("only the northbound database shows how traffic from outside enters; add --nb=REMOTE")
        reply = about_pair(network, words, options, interfaces, call.databases.copy, amend=amend)
        assert reply is not None
        return reply.status, reply.output

    status, output = (
        ask(_of_southbound(call, words[0]))
        if lacks_northbound
        else call.databases.settled(call.databases.network(), ask)
    )
    call.out.write(output)
    return status


def _of_southbound(call: Call, sender: str) -> ReadNetwork:
    """The network as the southbound database alone shows it to a sender."""
    southbound = typed(call.databases.open(SOUTHBOUND).fetch)
    bare = ReadNetwork(fetch_among([]), southbound, outside=call.databases.outside())
    start = single_end(bare, sender)
    if start is None or start.port is None:
        return bare
    return ReadNetwork(fetch_among(rows_of_sender(bare, start.port)), southbound, outside=call.databases.outside())


def _asked(
    network: ReadNetwork, words: Sequence[str], options: Mapping[str, str], interfaces: Sequence[vswitch.Interface]
) -> Asked:
    """Raises `Unclear` unless the words name one packet or one service."""
    refusal = f"--{_main_option(options)} needs one sender, one target and one port, and not groups or ranges"
    size = whole_number(options.get("size", "0"))
    start = single_end(network, words[0])
    if start is None:
        raise _no_single_end(network, words[0], refusal)
    question = Question(network, start, start, PacketKind(), "no-hosts" not in options, interfaces)
    is_name_query = len(words) == 3 and words[1] == "dns"
    if (len(words) == 2 or is_name_query) and words[1] in SERVICES and not is_name(network, words[1]):
        if "capture" in options:
            raise Unclear(f"--capture does not go with {words[1]}; name the server's address and port")
        if size and words[1] != "metadata":
            raise Unclear(f"--size does not go with {words[1]}")
        return Asked(question, words[1], "".join(words[2:]), size)
    traffic = traffic_of(words[2:] or ["icmp"])
    if not is_one_kind(traffic):
        raise Unclear(refusal)
    goal = single_end(network, words[1], start)
    if goal is None:
        raise _no_single_end(network, words[1], refusal)
    kind = kind_of(traffic[0])
    if size and "probe" in options and kind.number == UDP:
        raise Unclear("--probe sends UDP only as a DNS query, which has no size to choose; ask about icmp or tcp/PORT")
    return Asked(replace(question, goal=goal, traffic=kind), size=size)


def _no_single_end(network: ReadNetwork, word: str, refusal: str) -> Unclear:
    is_group = (
        word == "any" or word.startswith(("@", "switch:")) or "," in word or "/" in word or is_name(network, word)
    )
    if is_group:
        return Unclear(refusal)
    if not network.northbound.where(nb.NBGlobal, columns=""):
        return Unclear(
            f"the southbound database has no port, VM or address {word}; "
            "add --nb for the names of the northbound database"
        )
    return unknown_name(network, word)


def _probe(call: Call, asked: Asked, predicted: Answer, words: Sequence[str]) -> tuple[Outcome, ProbeResult]:
    option = _main_option(call.options)
    if not call.host.can_be_examined():
        raise CommandError(f"--{option} needs access to a host")
    size = [f"--size={asked.size}"] if asked.size else []
    command = shlex.join(["pyovn", "why", f"--{option}", *size, *words])

    def announce(text: str) -> None:
        call.err.write(printable(f"pyovn why: {text}") + "\n")

    try:
        with closing(call.host.system()) as system:
            examine = watch_question if option == "capture" else probe_question
            return examine(_host(call, system, asked.question.network), asked, predicted, command, announce)
    except CannotCheck as error:
        raise CommandError(f"cannot {option}: {error}") from None


def _host(call: Call, system: System, network: ReadNetwork) -> NodeProbeHost | None:
    """None if this machine is no host."""
    node = call.databases.node_for_question(system)
    if not node.is_host:
        return None

    def keep_connections() -> None:
        network.northbound.fetch(nb.NBGlobal, [[]], ["_uuid"])
        network.southbound.fetch(sb.SBGlobal, [[]], ["_uuid"])

    return NodeProbeHost(node, node.chassis.title, keep_connections)
