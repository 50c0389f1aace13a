"""Recognizes prompts and command lines."""

from __future__ import annotations

import re
from collections.abc import Iterable, Set
from typing import NamedTuple

from pyovn.lab.unix.system.absent import REASONS

OWN = re.compile(r"(?:ovn|ovs)(?:db)?-[a-z-]+")
"""The names of OVN's and Open vSwitch's programs."""
_SURE = re.compile(
    r"\s*(?:ip\s|ping\s+[-\d]|\w+=\"?(?:\$\(|`)|export \w+=|(?:cat|echo)\s.*(?:<<|>\s*/)|(?:for|while)\s.*;\s*do\b)"
)
"""Matches lines that are certainly commands, although their first word alone would be ambiguous."""
_FUNCTION = re.compile(r"(?:function\s+[\w-]+\s*(?:\(\))?|[\w-]+\s*\(\))\s*\{?\s*$|[\w-]+\s*\(\)\s*\{")
ELSEWHERE = frozenset(name for names in REASONS.values() for name in names.split())

_BRACKETS = re.compile(
    r"(?:\([\w.-]+\)\s*)?\[(?:[\w.-]+@)?(?P<host>[A-Za-z][\w.-]*)(?:[ :][^\]]*)?\]\s*[#$%>]+(?P<command>.*)"
)
_LOGIN = re.compile(
    r"(?:\([\w.-]+\)\s*)?[\w.-]*@(?P<host>[A-Za-z][\w.-]*)(?:\s*:?\s*[~/][^\s#$%>]*|"
    r":)?\s*[#$%>](?P<command>(?:\s.*|#.*)?)"
)
_PATH = re.compile(r"(?P<host>[A-Za-z][\w.-]*)(?:\s*:\s*|\s+)[~/][^\s#$%>]*\s*[#$%>](?P<command>(?:\s.*|#.*)?)")
_PLAIN = re.compile(r"(?P<host>[A-Za-z][\w.-]*):?\s?[#$](?P<command>(?:\s.*|#.*)?)")
_BARE = re.compile(r"(?:~\s?)?(?P<mark>[#$%>])\s+(?P<command>\S.*)")
_WORD = re.compile(r"\s*(?:[A-Za-z_]\w*=\S*\s+)*(?P<word>[^\s;|&<>()]+)")
_ASSIGNMENT = re.compile(r"\s*[A-Za-z_]\w*=(?:[$`\"'\w/.{(\[-]|$)")
_IP = re.compile(
    r"\s*(?:\S*/)?ip(?:\s+-\S+(?:\s+\S+)?)*\s+(?:a|addr|address|l|link|r|ro|route|n|neigh|netns|rule|tun\w+|maddr)\b"
)
_COMPOUND = re.compile(
    r"for \w+ in |for ?\(\(|(?:while|until) (?:\[|:|true|read|!|.*;\s*do\b)"
    r"|if (?:\[|!|.*;\s*then\b)|case \S+ in\b|[({](?:\s|$)"
)
"""The beginning of a compound shell command. Other lines that start with `for`, `if` and the like are prose."""
_KEYWORDS = {"for", "while", "until", "if", "case", "{", "("}
_PROSE = re.compile(r"(?<![\s.:$/])[.。:：,，!?]\s*$|\s(?:is|are|the|was|will|can|you|we|this|that)\s|[^\x00-\x7f]{4}")
WEAK = frozenset(
    """[ cat cd column command cut date echo env exit export file head help host id ip kill less ls make more nc nice
    node ping printf ps arp clear let local su read route service set source sort ss sync tail test time timeout top
    touch type unset wait watch which""".split()  # noqa: SIM905
)
"""Programs whose names are also English words, so that the name alone does not prove that a line is a command."""


class Prompted(NamedTuple):
    """A line with a prompt: the host that it names, and the command."""

    host: str
    command: str


def named_prompt(line: str, known: Set[str], hosts: Set[str] = frozenset()) -> Prompted | None:
    """Parse a prompt that names its host, such as `[root@node1 ~]# `, `node1:~$ ` or `node1# `.

    The last form is ambiguous, so it is accepted only if the host is in `hosts` or no unknown command follows.
    """
    for pattern in (_BRACKETS, _LOGIN, _PATH):
        if match := pattern.fullmatch(line):
            return Prompted(match["host"], match["command"].strip())
    match = _PLAIN.fullmatch(line)
    if match is None:
        return None
    command = match["command"].strip()
    likely = match["host"] in hosts or not command or command.startswith("#") or is_command(command, known)
    return Prompted(match["host"], command) if likely else None


def prompting_hosts(lines: Iterable[str], known: Set[str]) -> frozenset[str]:
    """The host names in all prompts that are followed by a command."""
    found = (named_prompt(line.strip(), known) for line in lines)
    return frozenset(prompt.host for prompt in found if prompt and prompt.command)


def bare_prompt(line: str) -> tuple[str, str] | None:
    """Split a line with a bare prompt such as `$ ` into the prompt character and the command."""
    match = _BARE.fullmatch(line)
    return (match["mark"], match["command"]) if match else None


def first_word(command: str) -> str:
    """The name of the program that a command begins with, without its path, or a keyword of the shell."""
    match = _WORD.match(command)
    return match["word"].rpartition("/")[2] if match else ""


def is_command(line: str, known: Set[str]) -> bool:
    """Whether a line without a prompt is one that a shell would run."""
    word = first_word(line)
    if _FUNCTION.match(line) or re.match(r"\./\w|/etc/init\.d/|/\S+\.sh\b", line):
        return True
    if word in _KEYWORDS or _ASSIGNMENT.match(line):
        return word not in _KEYWORDS or _COMPOUND.match(line) is not None
    if word == "ip":
        return _IP.match(line) is not None or line.startswith("ip -")
    return (word in known or word in ELSEWHERE or OWN.fullmatch(word) is not None) and not _is_prose(line, word)


def _is_prose(line: str, word: str) -> bool:
    """Whether a line is a sentence that merely begins with a command name, such as `ping is a program …`."""
    return (
        "'" not in line and '"' not in line and "#" not in line and _PROSE.search(line.partition(word)[2]) is not None
    )


def is_sure(line: str, known: Set[str]) -> bool:
    """Whether a line is certainly a command and not output."""
    word = first_word(line)
    is_weak = word in WEAK or word in _KEYWORDS or (_ASSIGNMENT.match(line) and word not in known)
    return is_command(line, known) and (not is_weak or _SURE.match(line) is not None)


def defined_functions(lines: Iterable[str]) -> set[str]:
    """The names of the shell functions that a page defines."""
    return {first_word(line.strip().removeprefix("function ")) for line in lines if _FUNCTION.match(line.strip())}
