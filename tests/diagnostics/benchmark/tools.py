"""Runs the tools and their fixes as a user does, and reads their JSON."""

from __future__ import annotations

import json
import re
from collections.abc import Collection
from typing import NamedTuple

from tests.diagnostics.benchmark.site import OUTSIDE_FILE, Probe, Site

_PLACEHOLDER = re.compile(r"(?<![\w-])(?<!variables:)(?!ACL\b|NAT\b|BFD\b)[A-Z][A-Z_]+[46]?(?![\w-])")
_PROGRAMS = ("ovn-nbctl ", "ovn-sbctl ", "ovs-vsctl ", "ovn-ctl ", "ovs-ctl ", "ip ", "systemctl ", "pyovn undo ")
_KEPT = ("sentence", "row", "remedy", "notes", "advice", "owner", "effect", "opens", "closes", "missing", "changes", "history", "way")


class Finding(NamedTuple):
    """An entry of `problems` or `doctor`."""

    tool: str
    host: str
    text: str
    fix: str
    is_error: bool = True


def why_on(site: Site, probe: Probe, host: str, options: str = "--no-preview", *, is_described: bool = True) -> dict:
    """The answer of `pyovn why` on a host. A refused question has the verdict `refused`, and the error as its sentence."""
    central = site.centrals[host]
    options += f" --outside={OUTSIDE_FILE}" * is_described + remotes(site, host)
    outcome = site.lab.sh(host, f"pyovn why --json {options} {site.question(probe, central)}")
    if not outcome.out:
        return {"verdict": "refused", "host": host, "sentence": outcome.err.strip().rpartition("\n")[2]}
    found = json.loads(outcome.out)
    verdict = "unknown" if not found["certain"] else "no" if not found["reached"] else "yes"
    if verdict == "yes" and (found["always"] is not True or "availability zone" in found["sentence"]):
        verdict = "partly"
    return {"verdict": verdict, "host": host} | {key: found[key] for key in _KEPT if found.get(key)}


def remotes(site: Site, host: str) -> str:
    address = site.lab.addresses[site.centrals[host]]
    return f" --nb=tcp:{address}:6641 --sb=tcp:{address}:6642" * (host != site.centrals[host])


def zones_of(site: Site, probe: Probe) -> list[str]:
    """The central nodes of the zones of both ends. For an address that is no VM's, those of all zones, if the sender is outside."""
    found = [site.centrals[end.node] for end in (probe.sender, probe.receiver) if end and end.node]
    return list(dict.fromkeys(found or site.centrals.values()))


def why(site: Site, probe: Probe, *, on_hosts: bool, tried: Collection[str] = ()) -> dict:
    """Ask as the manual advises: in the zones of both ends, and with `on_hosts` also on the hosts, until the answer has a fix that
    was not `tried` yet.
    """

    def is_new(answer: dict) -> bool:
        return has_command(answer) and answer["remedy"][-1] not in tried

    places = zones_of(site, probe)
    places += [host for host, central in site.centrals.items() if on_hosts and host != central and central in places]
    answers = []
    for host in places:
        if site.lab.nodes[host].running:
            answers.append(why_on(site, probe, host))
            if is_new(answers[-1]) or (answers[-1]["verdict"] == "no" and not _points_to_host(answers[-1])):
                break
    order = ("no", "unknown", "refused", "partly", "yes")
    return min(answers, key=lambda answer: (not is_new(answer), order.index(answer["verdict"]))) | {"first": answers[0]["verdict"]}


def _points_to_host(answer: dict) -> bool:
    return any("  # on " in fix for fix in answer.get("remedy", ()))


def has_command(answer: dict) -> bool:
    return bool(answer.get("remedy")) and all(map(is_command, answer["remedy"]))


def problems(site: Site, central: str) -> list[Finding]:
    found = json.loads(site.lab.sh(central, "pyovn problems --json").out)["problems"]
    return [Finding("problems", central, each["text"], each["fix"] or "", each["severity"] == "error") for each in found]


def doctor(site: Site, host: str) -> list[Finding]:
    outcome = site.lab.sh(host, "pyovn doctor --json")
    if not outcome.out:
        return [Finding("doctor", host, outcome.err.strip(), "")] if site.lab.nodes[host].running else []
    faults = [fault for check in json.loads(outcome.out)["checks"] for fault in check["faults"]]
    return [Finding("doctor", host, fault["problem"], fault["fix"]) for fault in faults]


def is_command(fix: str) -> bool:
    """Whether a fix can be run in the lab as it is printed. A cloud's own commands cannot."""
    command = fix.partition("  # ")[0]
    return command.startswith(_PROGRAMS) and not _PLACEHOLDER.search(command)


def run_fix(site: Site, fix: str, host: str) -> str:
    """Run a fix on the host that its comment names, or else on `host`. Returns its error."""
    command, _, comment = fix.partition("  # ")
    if command.startswith(("ovn-nbctl", "ovn-sbctl")):
        host = site.centrals[host]
    elif named := re.match(r"on ([\w.-]+)", comment):
        host = site.host_named(named[1]) or host
    outcome = site.lab.sh(host, command)
    return outcome.err.strip() or "failed" if outcome.status else ""
