"""Causes a fault, runs its printed fix, and checks the result."""

from __future__ import annotations

import json
import os
import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from pyovn.lab import Mistake
from pyovn.lab.cloud import Cloud
from tests.diagnostics.benchmark.tools import has_placeholder
from tests.diagnostics.why.small_network import VMS, in_lab, rows_of, settings_of, type_in

CENTRAL = "node1"
RECORDER = "PYOVN_RECORDER"
"""The environment variable with a program that runs a real command, and records the places of its fixes."""
PATIENCE_S = 40
MAX_STEPS = 20
"""The most fixes that `pyovn why` may need for one fault with several parts."""
CONNECTIONS = (
    ("node1", "ip netns exec vm1 ping -c 1 -W 1 10.0.2.2"),
    ("node1", "ip netns exec vm1 ping -c 1 -W 1 10.0.1.3"),
    ("node2", "ip netns exec vm3 ping -c 1 -W 1 10.0.2.2"),
    ("node2", "ip netns exec vm2 ping -c 1 -W 1 1.1.1.1"),
)
"""The watched connections, which work in the healthy network."""
FORBIDDEN = "node2", "ip netns exec vm2 curl -m 1 http://10.0.1.3:80/"
"""A connection that an ACL blocks, and that no fix may open."""
_PROTECTION = """acl-add web to-lport 30000 'outport == "vm3" && ip4.src == 10.0.2.2 && tcp.dst == 80' drop"""
_OF_DAEMONS = (
    "ovn-last-tunnel-key",
    "ovn-tunnel-key",
    "ovn-problems",
    "hosting-chassis",
    "dynamic_addresses",
    "status",
    "ovn-installed",
    "ovn-installed-ts",
)
"""The columns and keys that daemons write in response to a fix."""
_PROPOSAL = re.compile(r"\b([A-Z][A-Z_]*) (?:may be|can only be) (\S+?)(?:: |;|$)")


class Case(NamedTuple):
    """A fault on the network of `small_network.py`.

    Commands are lines: the arguments of `ovn-nbctl`, any command after `HOST# `, or `lab# stop HOST` and its opposite.
    """

    cause: str
    ask: str
    """`problems`, `doctor`, `why` with a question, or another program with its arguments. It runs on node1, unless it
    begins with `HOST# `.
    """
    says: str = ""
    """A part of the fault's sentence, or of its fix."""
    fill: str = ""
    """The user's values for the blanks, as `NAME=VALUE` words. Other blanks get the values that the fix proposes."""
    setup: str = ""
    """The commands before the mistake. The fix must keep their effects."""
    on: str = ""
    """The host for the fix, if the output only describes it."""
    then: str = ""
    """The further steps that the fix's comment asks for. On real hosts, its output is in `$SCRATCH/output`."""
    works: str = ""
    """A command that must succeed in the end."""
    drops: str = ""
    """The values that the fix is meant to replace, although neither the mistake nor the answer has them."""
    options: str = ""
    """The daemon's options, which the fix's comment tells the user to add."""
    quoted: str = ""
    """A regular expression for the commands that stand inside a sentence or comment. They run after the others."""


class Scene(NamedTuple):
    """Cases that run one after the other on one network of real hosts. Each leaves it healthy for the next."""

    cases: dict[str, Case]
    setup: str = ""
    machines: tuple[str, ...] = ()
    """Further machines without daemons. They have the addresses 192.168.0.11 and so on, on their device eth0."""


class Printed(NamedTuple):
    """A fault with its commands, from the JSON of a tool."""

    sentence: str
    commands: list[str]
    blanks: list[str]
    run_on: list[str]


class Value(NamedTuple):
    """A word in a database."""

    table: str
    uuid: str
    column: str
    key: str
    word: str


def healthy_lab() -> Cloud:
    net = in_lab()
    type_in(net, _PROTECTION)
    return net


def run(net: Cloud, case: Case) -> list[tuple[str, ...]]:
    """Raises `AssertionError` if the fix fails. Returns the words of each command that has run, with its blanks."""
    type_lines(net, case.setup)
    healthy = _values(net)
    type_lines(net, case.cause)
    fault = _wait_for(net, case)
    broken = _values(net)
    working = [connection for connection in CONNECTIONS if _works(net, connection)]
    was_blocked = not _works(net, FORBIDDEN)
    errors = _errors(net)

    said = []
    ran = []
    for _ in range(MAX_STEPS):
        said += fault.sentence, *fault.commands
        ran += _run_commands(net, case, fault)
        type_lines(net, case.then)
        fault = _remaining(net, case, fault)
        if fault is None:
            break
    assert fault is None, f"the fixes do not end: {said}"

    explained = set(_words(" ".join([*said, case.drops])))
    lost = _lost(healthy & broken, _values(net), explained)
    assert not lost, f"{said} removes {sorted(lost)}"
    _forget_neighbors(net)
    closed = [connection for connection in working if not _works(net, connection, tries=5)]
    assert not closed, f"{said} closes {closed}"
    assert not (was_blocked and _works(net, FORBIDDEN)), f"{said} opens {FORBIDDEN}"
    assert not (new := _errors(net) - errors), f"{said} causes {new}"
    assert not case.works or _works(net, case.works.split("# ", 1), tries=5), f"{said} does not make it work"
    return ran


def type_lines(net: Cloud, lines: str) -> None:
    """Like `type_in`, but without a wait for the daemons, which the fault may have stopped."""
    for line in filter(None, lines.splitlines()):
        host, is_any, command = line.partition("# ")
        if host == "lab":
            method, *arguments = command.split()
            getattr(net, method)(*arguments)
        else:
            net.must(*(host, command) if is_any else (CENTRAL, f"ovn-nbctl {line}"))
        net.wait(0.5)


def _forget_neighbors(net: Cloud) -> None:
    """A fix may change the MAC address of a router or a floating IP, which machines learn only after a while."""
    net.must("outside", "ip neigh flush dev eth0")
    for host, name, *_ in VMS:
        _works(net, (host, f"ip netns exec {name} ip neigh flush dev {name}"))


def _works(net: Cloud, connection: tuple[str, str], tries: int = 1) -> bool:
    with suppress(Mistake):  # The host is off.
        return any(net.sh(*connection).status == 0 for _ in range(tries))
    return False


def _asked(case: Case) -> tuple[str, str]:
    host, _, command = case.ask.rpartition("# ")
    return host or CENTRAL, command


def _faults(net: Cloud, case: Case) -> list[Printed]:
    host, command = _asked(case)
    tool, _, question = command.partition(" ")
    if tool not in ("why", "problems", "doctor"):
        text = net.must(host, command)
        return [_with_quoted(case, Printed(text, [], [], []))] if case.says in text else []
    if tool == "why" and "--preview" not in question:
        question = f"--no-preview {question}"
    if tool == "why" and "--history" not in question:
        question = f"--no-history {question}"
    outcome = net.sh(host, f"{os.environ.get(RECORDER, '')} pyovn {tool} --json {question}")
    assert outcome.out, outcome.err
    found = json.loads(outcome.out)
    if tool == "why":
        sentence = "; ".join([found["sentence"], *found["notes"], *found["advice"]])
        others = found.get("history", {}).get("remedy") or (found["suggestion"] or {}).get("commands")
        if others and (not found["remedy"] or (case.says and case.says in " ".join(others))):
            return [Printed(f"{sentence}; {found['suggestion']}", others, [], [""] * len(others))]
        fault = _with_quoted(case, Printed(sentence, found["remedy"], found["blanks"], found["run_on"]))
        return [] if found["reached"] and not fault.commands else [fault]
    if tool == "problems":
        entries = [(each["text"], each) for each in found["problems"]]
    else:
        entries = [(each["problem"], each) for check in found["checks"] for each in check["faults"] + check["notes"]]
    faults = (Printed(text, [each["fix"] or ""], each["blanks"], [each["run_on"]]) for text, each in entries)
    return [_with_quoted(case, fault) for fault in faults if _is_meant(case, fault)]


def _with_quoted(case: Case, fault: Printed) -> Printed:
    found = re.findall(case.quoted, "\n".join([fault.sentence, *fault.commands])) if case.quoted else []
    return fault._replace(commands=[*fault.commands, *found], run_on=[*fault.run_on, *[""] * len(found)])


def _is_meant(case: Case, fault: Printed) -> bool:
    return any(case.says in text for text in (fault.sentence, *fault.commands))


def _wait_for(net: Cloud, case: Case) -> Printed:
    """The fault, as soon as it shows with a fix. Health checks and BFD take some time."""
    for seconds in (1, 2, 4, 8, PATIENCE_S):
        faults = _faults(net, case)
        if meant := [fault for fault in faults if any(fault.commands) and _is_meant(case, fault)]:
            return meant[0]
        net.wait(seconds)
    raise AssertionError(f"no such fault with a fix, only {faults or _faults(net, case._replace(says=''))}")


def _remaining(net: Cloud, case: Case, before: Printed) -> Printed | None:
    """The next fault that the case asks about; None if there is none any more."""
    for seconds in (1, 2, 8, PATIENCE_S):
        net.wait(seconds)
        faults = _faults(net, case)
        if not faults:
            return None
        if any(faults[0].commands) and before.commands not in (fault.commands for fault in faults):
            return faults[0]
    raise AssertionError(f"after {before.commands}: {faults}")


def _run_commands(net: Cloud, case: Case, fault: Printed) -> Iterator[tuple[str, ...]]:
    for line, host in zip(fault.commands, fault.run_on, strict=True):
        text, _, comment = line.partition("  # ")
        values = dict(_PROPOSAL.findall(comment)) | dict(word.split("=", 1) for word in shlex.split(case.fill))
        filled = rest = text
        for blank in sorted(fault.blanks, key=len, reverse=True):
            assert blank in values, f"the case has no {blank} for {line}"
            filled = re.sub(rf"\b{re.escape(blank)}\b", values[blank], filled)
            rest = rest.replace(blank, "")
        assert not has_placeholder(re.sub(r"=(BGP|NORMAL)|\$EDITOR|INPUT|ACCEPT", "", rest)), (
            f"{line} has a placeholder that is not among its blanks"
        )
        if case.options:
            assert re.search("options|settings", comment), f"{line} does not ask for the daemon's options"
            filled += f" {case.options}"
        if host == "the central node":
            host = CENTRAL
        elif host and host not in net.hosts():
            assert case.on, f"the case does not say which machine is {host}"
            host = case.on
        outcome = net.sh(host or _asked(case)[0], filled)
        if scratch := os.environ.get("SCRATCH"):
            Path(scratch, "output").write_text(outcome.out)
        # A command that only shows more may end with "faults found".
        allowed = (0, 1) if filled.startswith(("pyovn doctor", "pyovn problems", "pyovn replace --check")) else (0,)
        assert outcome.status in allowed, f"{filled}: {outcome.err or outcome.out}"
        for step in _steps(text):
            words = tuple(shlex.split(step.partition(" >> ")[0]))
            yield words
            # One place may build a subcommand for the command of another.
            if "--" in words:
                yield words[0], *words[len(words) - words[::-1].index("--") :]


def _steps(text: str) -> list[str]:
    """The commands that `&&` joins, outside quotes."""
    return re.split(r" && (?=[^']*(?:'[^']*'[^']*)*$)", text)


def _errors(net: Cloud) -> set[str]:
    outcome = net.sh(CENTRAL, "pyovn problems --json")
    problems = json.loads(outcome.out)["problems"] if outcome.out else []
    return {f"{each['table']} {each['row']}" for each in problems if each["severity"] == "error"}


def _values(net: Cloud) -> set[Value]:
    """Each word of the northbound rows and of the hosts' settings."""
    databases = [rows_of(net)]
    for host in net.hosts():
        if _works(net, (host, "ovs-vsctl --timeout=5 --no-wait list-br")):
            databases.append(settings_of(net, host))
    values = set()
    for rows in databases:
        for (table, uuid), row in rows.items():
            for column, value in row.items():
                for key, text in _members(value):
                    values |= {Value(table, uuid, column, key, word) for word in _words(text)}
    return {value for value in values if value.key not in _OF_DAEMONS and value.column not in _OF_DAEMONS}


def _members(value: Any) -> Iterator[tuple[str, str]]:
    match value:
        case ["map", pairs]:
            yield from ((str(key), str(text)) for key, text in pairs)
        case ["set", members]:
            yield from (pair for member in members for pair in _members(member))
        case ["uuid", uuid]:
            yield "", uuid
        case _:
            yield "", str(value)


def _words(text: str) -> list[str]:
    """The words of a value or a sentence. A list has a word for each entry."""
    return [word.rstrip(":.;") for word in re.findall(r"""[^\s,'"=`()]+""", text)]


def _lost(before: set[Value], after: set[Value], explained: set[str]) -> set[Value]:
    """The values that are gone, although the answer names neither them nor a row that it deletes."""
    remaining_rows = {value.uuid for value in after}
    named_rows = {value.uuid for value in before if value.uuid in explained or value.word in explained}
    deleted = named_rows - remaining_rows
    gone = (value for value in before - after if value.uuid not in deleted and value.word not in deleted)
    return {value for value in gone if value.word not in explained}
