"""Runs the tools and their fixes as a user does, and reads their JSON."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import NamedTuple
from unittest.mock import patch

from pyovn.cli.answers.text import as_json
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.tools.policy.consequences import UNKNOWN, Consequences
from tests.diagnostics.benchmark.site import OUTSIDE_FILE, Probe, Site
from tests.diagnostics.reach.cloud_questions import OUTSIDE
from tests.diagnostics.reach.zones import AllZones

_PLACEHOLDER = re.compile(r"(?<![\w-])(?<!variables:)(?!ACL\b|NAT\b|BFD\b|DNS\b)[A-Z][A-Z_]+[46]?(?![\w-])")
_PROGRAMS = ("ovn-nbctl ", "ovn-sbctl ", "ovs-vsctl ", "ovn-ctl ", "ovs-ctl ", "ip ", "systemctl ", "pyovn undo ")
_KEPT = (
    *("sentence", "row", "remedy", "guesses", "blanks", "suggestion", "notes", "advice", "owner"),
    *("effect", "opens", "closes", "missing", "changes", "history", "way", "back", "stop"),
)


class Finding(NamedTuple):
    """An entry of `problems` or `doctor`."""

    tool: str
    host: str
    text: str
    fix: str
    is_error: bool = True
    guesses: tuple[str, ...] = ()
    blanks: tuple[str, ...] = ()


def why_on(site: Site, probe: Probe, host: str, options: str = "--no-preview", *, is_described: bool = True) -> dict:
    """The answer of `pyovn why` on a host.

    A refused question has the verdict `refused`, and the error as its sentence.
    """
    central = site.centrals[host]
    options += f" --outside={OUTSIDE_FILE}" * is_described + remotes(site, host)
    outcome = site.lab.sh(host, f"pyovn why --json {options} {site.question(probe, central)}")
    if not outcome.out:
        return {"verdict": "refused", "host": host, "sentence": outcome.err.strip().rpartition("\n")[2]}
    return _summary(json.loads(outcome.out), host)


def reads_log_itself(site: Site) -> bool:
    """Whether `pyovn why` has `--no-history`. Earlier releases read the log only with `--history`."""
    central = next(iter(site.centrals.values()))
    outcome = site.lab.sh(central, "pyovn why --no-history --no-preview nobody nobody")
    return "no-history" not in outcome.err


def why_with_history(site: Site, probe: Probe, host: str) -> dict | None:
    """The answer of `--history`, with its first cause under `cause`, and its fix. None if it names no transaction."""
    answer = why_on(site, probe, host, "--history --no-preview")
    history = answer.get("history", {})
    if not history.get("causes"):
        return None
    found = {"verdict": answer["verdict"], "host": host, "sentence": answer["sentence"], "cause": history["causes"][0]}
    return found | {key: history[key] for key in ("remedy", "owner", "advice", "changes") if history.get(key)}


def why_in_all_zones(site: Site, probe: Probe) -> dict:
    """The answer from copies of the databases of all zones."""
    centrals = list(dict.fromkeys(site.centrals.values()))
    words = site.question(probe, site.centrals.get(probe.sender.node, centrals[0])).split()
    try:
        answer = AllZones(site.lab, centrals).why(words, site.outside)
    except Unclear as error:
        return {"verdict": "refused", "host": centrals[0], "sentence": str(error)}
    if answer is None:
        return {"verdict": "refused", "host": centrals[0], "sentence": f"there is no {words[0]}"}
    host = next((each for each in centrals if each in answer.zone), centrals[0])
    return _summary(json.loads(as_json(answer)), host) | {"all_zones": True}


def _summary(found: dict, host: str) -> dict:
    verdict = "unknown" if not found["certain"] else "no" if not found["reached"] else "yes"
    if verdict == "yes" and (found["always"] is not True or "availability zone" in found["sentence"]):
        verdict = "partly"
    return {"verdict": verdict, "host": host} | {key: found[key] for key in _KEPT if found.get(key)}


def remotes(site: Site, host: str) -> str:
    address = site.lab.addresses[site.centrals[host]]
    return f" --nb=tcp:{address}:6641 --sb=tcp:{address}:6642" * (host != site.centrals[host])


def zones_of(site: Site, probe: Probe) -> list[str]:
    """The central nodes of the zones of both ends.

    For an address that is no VM's, those of all zones, if the sender is outside.
    """
    found = [site.centrals[end.node] for end in (probe.sender, probe.receiver) if end and end.node]
    return list(dict.fromkeys(found or site.centrals.values()))


def why(site: Site, probe: Probe, *, on_hosts: bool, tried: Collection[str] = ()) -> dict:
    """Ask as the manual advises: in the zones of both ends, and with `on_hosts` also on the hosts, until the answer has
    a fix that was not `tried` yet. The last resort is a question about all zones.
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
    if on_hosts and site.outside and not any(map(is_new, answers)):
        answers.append(why_in_all_zones(site, probe))
        if answers[-1]["verdict"] == "yes":
            # Copies do not show the faults that only a host knows, so ask in the other zones too, about a sender
            # outside.
            others = [
                each for each in dict.fromkeys(site.centrals.values()) if each not in places and not probe.receiver
            ]
            found = (why_on(site, probe._replace(sender=OUTSIDE), host) for host in others)
            answers += [
                each for each in found if any(note.startswith(f"on {each['host']}, ") for note in each.get("notes", ()))
            ]
    order = ("no", "unknown", "refused", "partly", "yes")
    return min(answers, key=lambda answer: (not is_new(answer), order.index(answer["verdict"]))) | {
        "first": answers[0]["verdict"]
    }


def _points_to_host(answer: dict) -> bool:
    return answer.get("row", {}).get("table") == "Chassis" or any("  # on " in fix for fix in answer.get("remedy", ()))


def has_command(answer: dict) -> bool:
    if answer.get("blanks") or not answer.get("remedy"):
        return False
    return all(map(is_command, answer["remedy"]))


def has_placeholder(fix: str) -> bool:
    return bool(_PLACEHOLDER.search(fix.partition("  # ")[0]))


def _labels(entry: dict) -> dict:
    return {key: tuple(entry.get(key) or ()) for key in ("guesses", "blanks")}


def problems(site: Site, central: str) -> list[Finding]:
    found = json.loads(site.lab.sh(central, "pyovn problems --json").out)["problems"]
    return [
        Finding("problems", central, each["text"], each["fix"] or "", each["severity"] == "error", **_labels(each))
        for each in found
    ]


def doctor(site: Site, host: str) -> list[Finding]:
    outcome = site.lab.sh(host, "pyovn doctor --json")
    if not outcome.out:
        return [Finding("doctor", host, outcome.err.strip(), "")] if site.lab.nodes[host].running else []
    faults = [fault for check in json.loads(outcome.out)["checks"] for fault in check["faults"]]
    return [Finding("doctor", host, fault["problem"], fault["fix"], **_labels(fault)) for fault in faults]


def is_command(fix: str) -> bool:
    """Whether a fix can be run in the lab as it is printed. A cloud's own commands cannot."""
    return fix.startswith(_PROGRAMS) and not has_placeholder(fix)


def run_fix(site: Site, fix: str, host: str) -> str:
    """Run a fix on the host that its comment names, or else on `host`. Returns its error."""
    command, _, comment = fix.partition("  # ")
    if command.startswith(("ovn-nbctl", "ovn-sbctl")):
        host = site.centrals[host]
    elif named := re.match(r"on ([\w.-]+)", comment):
        host = site.host_named(named[1]) or host
    outcome = site.lab.sh(host, command)
    return outcome.err.strip() or "failed" if outcome.status else ""


@contextmanager
def without_search_for_side_effects() -> Iterator[None]:
    """Let `why` test only that a fix repairs the traffic."""
    nothing = Consequences(UNKNOWN, (), (), (), (), (), left_out=("other traffic was not tested",))
    with (
        patch("pyovn.diagnostics.tools.repair.trial.consequences", return_value=nothing),
        patch("pyovn.diagnostics.tools.history.undo_fix.consequences", return_value=nothing),
    ):
        yield
