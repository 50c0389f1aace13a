"""Describes a change of the northbound database in a cloud's terms, for a user who cannot run `ovn-nbctl` there."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby

from pyovn.catalogue.fix import Blank

TERMS = {
    "Logical_Switch": "switch",
    "Logical_Router": "router",
    "Logical_Switch_Port": "port",
    "Logical_Router_Port": "router port",
    "Load_Balancer": "load balancer",
    "Load_Balancer_Health_Check": "health check",
    "Logical_Router_Static_Route": "route",
    "Logical_Router_Policy": "routing policy",
    "Port_Group": "port group",
    "Address_Set": "address set",
    "DHCP_Options": "DHCP options",
    "NAT": "NAT rule",
}
"""The usual words for the rows of a table. A cloud replaces some of them, and adds words for columns and keys."""

_SWITCH = "Logical_Switch"
_ROUTER = "Logical_Router"
_BALANCER = "Load_Balancer"
_PORT = "Logical_Switch_Port"
_ROUTER_PORT = "Logical_Router_Port"
_GROUP = "Port_Group"
_COMMANDS: dict[str, tuple[str, tuple[str, ...]]] = {
    "acl-add": (
        "add a rule to {0} with the direction {1}, the priority {2}, the match `{3}` and the action {4}",
        ("",) * 5,
    ),
    "lb-add": ("let {0} serve {1} with the backends {2}", (_BALANCER, "", "")),
    "lb-del": ("delete {0}", (_BALANCER,)),
    "ls-lb-add": ("attach {1} to {0}", (_SWITCH, _BALANCER)),
    "ls-lb-del": ("detach {1} from {0}", (_SWITCH, _BALANCER)),
    "lr-lb-add": ("attach {1} to {0}", (_ROUTER, _BALANCER)),
    "ls-add": ("create {0}", (_SWITCH,)),
    "lr-add": ("create {0}", (_ROUTER,)),
    "lr-nat-add": ("let {0} translate between {2} and {3} ({1})", (_ROUTER, "", "", "")),
    "lr-nat-del": ("remove the translation of {2} ({1}) from {0}", (_ROUTER, "", "")),
    "lr-route-add": ("add a route to {1} via {2} to {0}", (_ROUTER, "", "")),
    "lr-route-del": ("remove the route to {1} from {0}", (_ROUTER, "")),
    "lr-policy-add": (
        "add a policy to {0} with the priority {1}, the match `{2}` and the action {3}",
        (_ROUTER, "", "", ""),
    ),
    "lrp-add": ("give {0} an interface with the address {3}", (_ROUTER, "", "", "")),
    "lrp-del": ("delete {0}", (_ROUTER_PORT,)),
    "lrp-set-enabled": ("set {0} to {1}", (_ROUTER_PORT, "")),
    "lrp-set-gateway-chassis": ("make {1} a gateway host of {0}", (_ROUTER_PORT, "")),
    "lrp-del-gateway-chassis": ("remove the gateway host {1} from {0}", (_ROUTER_PORT, "")),
    "lsp-add": ("create {1} on {0}", (_SWITCH, _PORT)),
    "lsp-add-localnet-port": ("connect {0} to the physical network {2}", (_SWITCH, "", "")),
    "lsp-add-router-port": ("connect {0} to {2}", (_SWITCH, "", _ROUTER_PORT)),
    "lsp-del": ("delete {0}", (_PORT,)),
    "lsp-set-addresses": ("give {0} the addresses {rest}", (_PORT,)),
    "lsp-set-enabled": ("set {0} to {1}", (_PORT, "")),
    "lsp-set-port-security": ("let the port security of {0} allow {rest}", (_PORT,)),
    "lsp-set-type": ("give {0} the type {1}", (_PORT, "")),
    "pg-add": ("create {0}", (_GROUP,)),
    "pg-set-ports": ("give {0} the members {rest}", (_GROUP,)),
}
"""For each command, its phrase, and for each required argument the table of the row that it names. `rest` has the other
arguments.
"""


def in_terms(change: Sequence[str], terms: Mapping[str, str]) -> list[str]:
    """A phrase for each command in the arguments of `ovn-nbctl`."""
    return [_phrase(words, terms) for words in _commands(change)]


def _commands(change: Sequence[str]) -> Iterator[list[str]]:
    """The commands without their options."""
    for is_separator, group in groupby(change, lambda word: word == "--"):
        words = [word for word in group if not word.startswith("--")]
        if words and not is_separator:
            yield words


def _phrase(words: list[str], terms: Mapping[str, str]) -> str:
    verb, *arguments = words
    if verb in ("set", "add", "remove", "clear", "destroy") and len(arguments) >= 2:
        return _column_phrase(verb, _row(arguments[0], arguments[1], terms), arguments[2:], terms)
    if verb == "create" and arguments:
        return f"create a new {terms.get(arguments[0], arguments[0])} with {_settings(arguments[1:], terms)}"
    phrase, tables = _COMMANDS.get(verb, ("", ()))
    if not phrase or len(arguments) < len(tables):
        return f"do the equivalent of `{shlex.join(words)}`"
    named = (_row(table, word, terms) if table else word for table, word in zip(tables, arguments))
    return phrase.format(*named, rest=", ".join(arguments[len(tables) :]) or "none")


def _row(table: str, name: str, terms: Mapping[str, str]) -> str:
    noun = terms.get(table, table)
    return f"the {noun}" if isinstance(name, Blank) else f"{noun} {name}"


def _column_phrase(verb: str, row: str, arguments: Sequence[str], terms: Mapping[str, str]) -> str:
    if verb == "destroy" or not arguments:
        return f"delete {row}"
    if verb == "set":
        return f"give {row} {_settings(arguments, terms)}"
    if verb == "clear":
        return f"clear the {' and '.join(terms.get(column, column) for column in arguments)} of {row}"
    column, *values = arguments
    known = terms.get(f"{column}:{' '.join(values)}")
    if verb == "remove" and known:
        return f"clear the {known} of {row}"
    preposition = "to" if verb == "add" else "from"
    return f"{verb} {', '.join(values)} {preposition} the {terms.get(column, column)} of {row}"


def _settings(arguments: Sequence[str], terms: Mapping[str, str]) -> str:
    phrases = []
    for argument in arguments:
        column, _, value = argument.partition("=")
        phrases.append(f"the {terms[column]} {value}" if column in terms else f"the setting {argument}")
    return " and ".join(phrases)
