"""Makes mistakes on one site, and records the tools' output and the effect of their fixes on real frames."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator
from random import Random

from pyovn.schemas import sb
from tests.diagnostics.benchmark import harmless, rows, tools
from tests.diagnostics.benchmark.forks import Crash, in_fork
from tests.diagnostics.benchmark.generate import ADDED_KINDS, HOST_KINDS, Generator, Mistake
from tests.diagnostics.benchmark.site import Probe, Site

WORKING, BLOCKED, MAX_TRIED = 24, 12, 50
"""The numbers of connections that are wanted of each sort, and of those that are tried."""
NEAR, WATCHED, WATCHED_BLOCKED = 3, 6, 2
"""The connections that are probed after a mistake, and the working and the blocked ones that are probed after a fix."""
MAX_SHARE, HOST_SHARE = 1 / 8, 1 / 20
"""The largest share of one table in the kept mistakes of a site, and that of each kind of fault on a host."""
MAX_ATTEMPTS = 4
"""The mistakes that are made for each one that is wanted."""
ADDED_WEIGHT = 0.3
"""The least weight with which the kinds that add something are drawn. Few of them break anything, but real networks
have many.
"""
MAX_ROUNDS = 4
"""How often a user asks again after a fix that was not enough."""
PREVIEW_STEP = 40
"""One in so many mistakes is asked with the test of the fix even if the untested fix is good. The test
takes seconds.
"""
OTHER_TOOLS_STEP = 3
"""One in so many mistakes is also shown to `problems` and `doctor`, and asked without the description of
the outside.
"""


class Trial:
    def __init__(
        self, site: Site, seed: int, other_tools_step: int = OTHER_TOOLS_STEP, *, is_quick: bool = False
    ) -> None:
        self.is_quick = is_quick
        """Whether `why` searches for the side effects of a fix only if frames have shown some.

        That search takes most of a run. Without it, a fix counts although `why` might withhold it for a side effect on
        traffic that is not watched.
        """
        self.site = site
        self.seed = seed
        self.random = Random(seed)
        self.working: dict[Probe, set[str]] = {}
        """The names and addresses on the path of each working connection."""
        self.blocked: list[Probe] = []
        self.findings: set[tools.Finding] = set()
        self.generator = None
        self.other_tools_step = other_tools_step
        self.reads_log_itself = False
        self.configuration = None
        """The configuration of the unchanged network."""

    def prepare(self) -> dict:
        """Choose the connections, and run the tools on the unchanged network."""
        site = self.site
        wrong = []
        for central in set(site.centrals.values()):
            site.lab.must(central, "ovn-nbctl set-connection ptcp:6641")
        for probe in self._shuffled()[:MAX_TRIED]:
            if len(self.working) == WORKING:
                break
            if not (site.works(probe) and site.works(probe, 1)):
                self.blocked.append(probe)
                continue
            answer = tools.why(site, probe, on_hosts=False)
            if answer["verdict"] == "no":
                wrong.append(f"{site.question(probe, answer['host'])}: {answer['sentence']}")
            self.working[probe] = self._words(probe, answer)
        del self.blocked[BLOCKED:]
        site.settle(1)
        self.findings = set(self._findings(list(site.centrals)))
        site.forget_megaflows()
        # Later probes can break an earlier connection, if a router's MAC address moves between hosts.
        for probe in [each for each in self.working if not in_fork(site.works, each)]:
            del self.working[probe]
            if (answer := tools.why(site, probe, on_hosts=True))["verdict"] == "yes":
                wrong.append(f"{site.question(probe, answer['host'])}: {answer['sentence']}")
        self.generator = Generator(site, self.random)
        self.reads_log_itself = in_fork(tools.reads_log_itself, site)
        self.configuration = rows.configuration(site)
        alarms = sorted(f"{each.tool}: {each.text}" for each in self.findings if each.is_error)
        record = {
            "seed": self.seed,
            "network": site.kind,
            "working": len(self.working),
            "alarms": alarms,
            "wrong": wrong,
        }
        return record | {"reads_log_itself": self.reads_log_itself}

    def _shuffled(self) -> list[Probe]:
        """The candidates in an order in which each target, and each sort of sender, comes early."""
        probes = self.random.sample(self.site.candidates, len(self.site.candidates))
        seen = Counter()

        def rank(probe: Probe) -> int:
            is_internet = probe.receiver is not None and not probe.receiver.node
            key = (probe.address, probe.sender.switch if is_internet else not probe.sender.node)
            seen[key] += 1
            return seen[key]

        return sorted(probes, key=rank)

    def _words(self, probe: Probe, answer: dict) -> set[str]:
        words = {probe.source, probe.address, *probe.traffic.split("/")}
        words |= {
            word
            for end in (probe.sender, probe.receiver)
            if end
            for word in (end.name, end.node, self.site.ports.get(end.name))
        }
        words |= {word for hop in answer.get("way", ()) for word in hop.values()}
        return words - {"", None}

    def _findings(self, hosts: list[str]) -> list[tools.Finding]:
        found = [
            each for host in hosts if host in self.site.centrals.values() for each in tools.problems(self.site, host)
        ]
        return found + [each for host in hosts for each in tools.doctor(self.site, host)]

    def cases(self, count: int) -> Iterator[dict]:
        """The records of up to `count` kept mistakes.

        No kind gets more than its share, and one that rarely breaks anything is rarely drawn. The tools have no say in
        which mistakes are kept, except that the paths of `why` choose the connections to probe.
        """
        kinds = self.generator.kinds()
        seen = set()
        kept = Counter()
        tried = Counter()
        while kinds and self.working and kept.total() < count and len(seen) < count * MAX_ATTEMPTS:
            (kind,) = self.random.choices(kinds, [_weight(each, kept[each], tried[each]) for each in kinds])
            drawn = (self.generator.draw(kind) for _ in range(30))
            mistake = next((each for each in drawn if each and (each.host, each.command) not in seen), None)
            if mistake:
                seen.add((mistake.host, mistake.command))
                tried[kind] += 1
                try:
                    record = in_fork(self.case, len(seen), mistake)
                except Crash as crash:
                    record = {"crash": str(crash)}
                if record:
                    kept[kind] += 1
                    yield {
                        "seed": self.seed,
                        "network": self.site.kind,
                        "number": len(seen),
                        "mistake": mistake._asdict(),
                        **record,
                    }
            if not mistake or kept[kind] >= count * (HOST_SHARE if kind in HOST_KINDS else MAX_SHARE):
                kinds.remove(kind)

    def make(self, mistake: Mistake) -> bool:
        """Make a mistake. Returns False if it is refused, or changes no southbound row."""
        site = self.site
        if mistake.command.startswith("stop "):
            site.lab.stop(mistake.host, mistake.command.removeprefix("stop "))
            site.settle(20)
            return True
        before = site.rows(site.centrals[mistake.host], sb.SCHEMA)
        if site.lab.sh(mistake.host, mistake.command).status:
            return False
        site.lab.wait(0.3)
        if mistake.kind not in HOST_KINDS and site.rows(mistake.host, sb.SCHEMA) == before:
            return False
        self._settle(mistake)
        return True

    def _settle(self, mistake: Mistake) -> None:
        """Wait until BFD, health checks and the sessions of hosts have followed a change."""
        is_slow = mistake.kind in HOST_KINDS and mistake.kind != "host: interface"
        self.site.settle(20 if is_slow else 8 if self.site.kind == "campus" else 4 if "Chassis" in mistake.kind else 1)

    def nearest(self, mistake: Mistake, random: Random) -> list[Probe]:
        """The working connections, with those first that have most to do with the mistake. Rare words count most."""
        uses = Counter(word for words in self.working.values() for word in words)
        weights = dict.fromkeys(mistake.near, 1) | dict.fromkeys(mistake.parents, 1) | dict.fromkeys(mistake.own, 3)

        def closeness(probe: Probe) -> float:
            return sum(
                weight / uses[word] ** 0.5 for word, weight in weights.items() if word in self.working[probe]
            ) * random.uniform(1, 2)

        return sorted(self.working, key=closeness, reverse=True)

    def case(self, number: int, mistake: Mistake) -> dict | None:
        """Make a mistake, and record everything about it. None if no connection near it breaks."""
        site = self.site
        random = Random(f"{self.seed} {number}")
        if not self.make(mistake):
            return None
        nearest = self.nearest(mistake, random)
        probe = next((each for each in nearest[:NEAR] if not site.works(each)), None)
        if probe is None:
            return None
        record = rows.changed_by(mistake, site, self.generator)
        record["harmless"] = harmless.follow(site, mistake, random)
        other = random.choice([each for each in nearest[:WATCHED] if each != probe] or [probe])
        watched = self._watched(probe, nearest, random)
        is_tested = random.randrange(PREVIEW_STEP) == 0
        has_other_tools = random.randrange(self.other_tools_step) == 0

        answer = tools.why(site, probe, on_hosts=True)
        record["question"] = site.question(probe, site.centrals[answer["host"]])
        if (
            site.works(other)
            and (second := tools.why(site, other, on_hosts=False))["verdict"] == "no"
            and site.works(other)
        ):
            record["wrong_no"] = f"{site.question(other, second['host'])}: {second['sentence']}"
        site.forget_megaflows()
        record |= self._answers(mistake, probe, answer, watched, is_tested=is_tested)
        if has_other_tools:
            record["undescribed"] = tools.why_on(site, probe, answer["host"], is_described=False)["verdict"]
            record |= self._other_tools(mistake, probe, answer, watched, random)
        return record

    def _watched(self, probe: Probe, nearest: list[Probe], random: Random) -> list[Probe]:
        """The other connections, which a fix must neither close nor open."""
        watched = [*nearest[: WATCHED // 2], *random.sample(nearest, min(len(nearest), WATCHED // 2))]
        blocked = sorted(self.blocked, key=lambda each: (each.sender != probe.sender) + (each.address != probe.address))
        return list(dict.fromkeys([*watched, *blocked[:WATCHED_BLOCKED]]))

    def _other_tools(self, mistake: Mistake, probe: Probe, answer: dict, watched: list[Probe], random: Random) -> dict:
        """The new findings of `problems` and `doctor`, and the effect of one of their fixes."""
        hosts = list(dict.fromkeys([self.site.centrals[mistake.host], mistake.host]))
        findings = [
            each for each in self._findings(hosts) if each not in self.findings and harmless.NAME not in each.text
        ]
        record = {"findings": [each._asdict() for each in findings]}
        runnable = [each for each in findings if tools.is_command(each.fix) and not each.blanks]
        others = [each for each in runnable if each.fix not in answer.get("remedy", ())]
        if others:
            finding = random.choice(others)
            proposal = {"remedy": [finding.fix], "host": finding.host, "guesses": finding.guesses}
            record["other_fix"] = finding._asdict() | self._judged(mistake, probe, proposal, watched)
        return record

    def _answers(self, mistake: Mistake, probe: Probe, quick: dict, watched: list[Probe], *, is_tested: bool) -> dict:
        """The answers of `why`, each with the effect of its fix: `why` has `--no-preview`, `full` has the test of the
        fix, and `logged` may also read the log. The slower questions are asked only as long as there is no good fix.
        """
        results: dict[tuple, dict] = {}

        def effect(proposal: dict, rounds: int) -> dict:
            key = (proposal["host"], bool(proposal.get("guesses")), *proposal["remedy"])
            if key not in results:
                results[key] = self._judged(mistake, probe, proposal, watched, rounds)
            return results[key]

        def with_effects(answer: dict) -> dict:
            found = {key: value for key, value in answer.items() if key not in ("way", "back", "changes")}
            if tools.has_command(answer):
                fix = effect(answer, MAX_ROUNDS)
                found["fix"] = fix | {"listed": [each for each in fix["opened"] if _is_listed(each, answer)]}
            commands = answer.get("suggestion", {}).get("commands")
            proposal = {"remedy": commands, "host": answer["host"], "guesses": ["a suggestion"]}
            if tools.has_command(proposal):
                found["suggested_fix"] = effect(proposal, 1)
            return found

        def judged_answer(ask: Callable[[], dict | None]) -> dict | None:
            if self.is_quick and not is_tested:
                with tools.without_search_for_side_effects():
                    answer = ask()
                if answer is None:
                    return None
                answer = with_effects(answer)
                if not _changes_other_traffic(answer):
                    return answer
            answer = ask()
            return answer and with_effects(answer)

        record = {"why": with_effects(quick)}
        if _has_good_fix(record["why"]) and not is_tested:
            return record
        options = "--no-history" if self.reads_log_itself else ""
        record["full"] = judged_answer(lambda: tools.why_on(self.site, probe, quick["host"], options))
        if _has_good_fix(record["full"]):
            return record
        if logged := judged_answer(lambda: self._with_log(probe, quick["host"])):
            record["logged"] = logged
        return record

    def _with_log(self, probe: Probe, host: str) -> dict | None:
        """Ask on the central nodes, which have the logs: first in the zone of `host`, then in those of both ends."""
        fallback = None
        for central in dict.fromkeys([self.site.centrals[host], *tools.zones_of(self.site, probe)]):
            if not self.reads_log_itself:
                if answer := tools.why_with_history(self.site, probe, central):
                    return answer
                continue
            answer = tools.why_on(self.site, probe, central, "")
            if tools.has_command(answer):
                return answer
            if central == host:
                fallback = answer
        return fallback

    def _judged(self, mistake: Mistake, probe: Probe, answer: dict, watched: list[Probe], rounds: int = 1) -> dict:
        """Run a fix in a fork, and compare the watched connections with their state without it."""
        watched = [each for each in watched if each != probe]
        result, outcomes = in_fork(self._fixed, mistake, probe, answer, watched, rounds)
        states = dict(zip(watched, outcomes))
        changed = [each for each, works in states.items() if works != (each in self.working)]
        before = (
            in_fork(lambda: [self.site.works(each) and self.site.works(each) for each in changed]) if changed else []
        )
        for each, worked in zip(changed, before):
            if worked != states[each]:
                result["closed" if worked else "opened"].append(
                    self.site.question(each, self.site.centrals[answer["host"]])
                )
        return result

    def _fixed(self, mistake: Mistake, probe: Probe, answer: dict, watched: list[Probe], rounds: int):
        site = self.site
        result = {"commands": [], "error": "", "restores": False, "closed": [], "opened": []}
        result["is_guess"] = False
        for remaining in reversed(range(rounds)):
            result["is_guess"] |= bool(answer.get("guesses"))
            for command in answer["remedy"]:
                result["commands"].append(command)
                result["error"] = result["error"] or tools.run_fix(site, command, answer["host"])
            self._settle(mistake)
            result["restores"] = site.works(probe)
            if result["restores"] or result["error"] or not remaining:
                break
            answer = tools.why(site, probe, on_hosts=True, tried=result["commands"])
            result["then"] = answer["sentence"]
            if not tools.has_command(answer) or answer["remedy"][-1] in result["commands"]:
                break
        result["is_exact"] = result["restores"] and rows.configuration(site) == self.configuration
        if result["is_exact"]:
            return result, []
        return result, [site.works(each, 1 + (each in self.working)) for each in watched]


def _weight(kind: str, kept: int, tried: int) -> float:
    weight = ((kept + 0.5) / (tried + 1)) ** 2
    return max(weight, ADDED_WEIGHT) if kind in ADDED_KINDS else weight


def _changes_other_traffic(answer: dict) -> bool:
    fixes = [answer[key] for key in ("fix", "suggested_fix") if key in answer]
    return any(fix["closed"] or fix["opened"] for fix in fixes)


def _has_good_fix(answer: dict) -> bool:
    """Whether an answer has a complete fix that rests on no guess, restores the traffic, and does no harm."""
    fix = answer.get("fix")
    if not fix or fix["is_guess"] or not fix["restores"]:
        return False
    return not fix["closed"] and fix["opened"] == fix["listed"]


def _is_listed(question: str, answer: dict) -> bool:
    """Whether an answer lists a sender and protocol among the traffic that its fix opens."""
    sender, _, traffic = question.split()
    for change in answer.get("changes", ()):
        line = change["line"]
        has_traffic = re.search(rf"\b(all|{traffic.partition('/')[0]})\b", line["traffic"])
        if change["change"].startswith("gained") and sender.partition("@")[0] in line["senders"] and has_traffic:
            return True
    return False
