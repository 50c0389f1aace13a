"""Judges the records of `trial.py`, and sums them up."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence

_ID = re.compile(r"[0-9a-f]{8}(?:[-_][0-9a-f]{4}){3}[-_][0-9a-f]{12}")
RAW_FLOW = re.compile(r"\bl[sr]_(in|out)_|logical flow")


def _mentions(text: str, names: Sequence[str]) -> bool:
    """Whether a text has one of the names. A cloud's object also counts by the id from which its row's name is made."""
    names = [*names, *(each.replace("_", "-") for name in names for each in _ID.findall(name))]
    return any(re.search(rf"(?<![\w.-]){re.escape(name)}(?![\w-]|\.\d)", text) for name in names)


def _own(case: dict) -> list[str]:
    return [*case["mistake"]["own"], *case["deleted"]]


def is_row_exact(case: dict) -> bool:
    """Whether the line `row` is the changed row, its parent or the host."""
    row, names = case["why"].get("row", {}), (*_own(case), *case["mistake"]["parents"])
    return case["why"]["verdict"] != "yes" and (row.get("uuid") in names or row.get("name") in names)


def is_named(case: dict) -> bool:
    """Whether the sentence, row or fix of `why` names the changed row, its parent or the host. A note must name the row itself,
    unless it is about the ACL that nearly allows the traffic.
    """
    answer, own, parents = case["why"], _own(case), case["mistake"]["parents"]
    if answer["verdict"] == "yes" or RAW_FLOW.search(answer["sentence"]):
        return False
    if answer["verdict"] == "partly":
        return _mentions(" ".join(note for note in answer.get("notes", ()) if "not always" in note), (*own, *parents))
    text = " ".join([answer["sentence"], answer.get("row", {}).get("name", ""), *answer.get("remedy", ()), *answer.get("advice", ())])
    text += " ".join(["", *(note for note in answer.get("notes", ()) if re.search("(would|does not) allow it", note))])
    return is_row_exact(case) or _mentions(text, (*own, *parents)) or _mentions(" ".join(answer.get("notes", ())), own)


def is_found_without_question(case: dict) -> bool:
    names = (*_own(case), *case["mistake"]["parents"])
    on_host = case["mistake"]["kind"].startswith("host")
    for finding in case["findings"]:
        is_there = on_host and finding["tool"] == "doctor" and finding["host"] == case["mistake"]["host"]
        if is_there or _mentions(f"{finding['text']} {finding['fix']}", names):
            return True
    return False


def _is_gone(case: dict) -> bool:
    return any("assumed to be a machine outside" in note for note in case["why"].get("notes", ()))


def _does_harm(fix: dict | None) -> bool:
    return bool(fix and (fix["closed"] or fix["opened"]))


def _is_withheld(case: dict) -> bool:
    untested = case.get("untested_fix")
    return bool(untested and untested["restores"] and not _does_harm(untested) and "fix" not in case)


def _is_in_history(case: dict) -> bool:
    causes = case["history"].get("causes")
    return bool(causes) and case["mistake"]["command"].split()[3] in causes[0]["comment"]


def marks(case: dict) -> set[str]:
    """The lines of the table that count this case."""
    if "crash" in case:
        return {"crash"}
    answer, fix, other = case["why"], case.get("fix"), case.get("other_fix")
    restores = bool(fix and fix["restores"])
    found = {
        "wrong verdict": answer["verdict"] == "yes" or "wrong_no" in case,
        "wrong verdict: yes for an address that no row has any more": answer["verdict"] == "yes" and _is_gone(case),
        "harmful fix of why": _does_harm(fix),
        "harmful fix of problems or doctor": bool(other and other["closed"]),
        "a fix of problems or doctor opens blocked traffic": bool(other and other["opened"]),
        "a fix of problems or doctor was tried": bool(other),
        "named": is_named(case),
        "named in the line row": is_row_exact(case),
        "named without a question": is_found_without_question(case),
        "restored": restores,
        "not restored, but has a command or advice": not restores and bool(answer.keys() & {"remedy", "advice", "owner"}),
        "not restored, because only the cloud's own command is printed": not restores and "owner" in answer,
        "raw logical flow": bool(RAW_FLOW.search(answer["sentence"])),
        "unknown": answer["verdict"] == "unknown",
        "yes except on a host": answer["first"] == "yes" != answer["verdict"],
        "yes without the description of the outside": case["undescribed"] == "yes",
        "asked with the test of the fix": "tested" in case,
        "withheld by that test, although the untested fix restores the traffic harmlessly": _is_withheld(case),
        "asked with --history": "history" in case,
        "found with --history": "history" in case and _is_in_history(case),
    }
    return {name for name, holds in found.items() if holds}


def summary(records: list[dict]) -> Iterator[str]:
    sites, cases = [each for each in records if "alarms" in each], [each for each in records if "mistake" in each]
    yield f"{len(cases)} mistakes on {len(sites)} networks: {dict(Counter(case['network'] for case in cases))}"
    alarms = [alarm for site in sites for alarm in site["alarms"]]
    shadowed = sum("is shadowed by" in alarm for alarm in alarms)
    yield f"{len(alarms) - shadowed:6}  alarms on the unchanged networks, besides {shadowed} for random ACLs that others shadow"
    yield f"{sum(len(site['wrong']) for site in sites):6}  wrong verdicts on the unchanged networks"
    for name, count in sorted(Counter(name for case in cases for name in marks(case)).items()):
        yield f"{count:6}  {count / len(cases):6.1%}  {name}"
    for kind in sorted({case["mistake"]["kind"] for case in cases}):
        own = [marks(case) for case in cases if case["mistake"]["kind"] == kind]
        counts = (f"{sum(name in each for each in own):4} {name}" for name in ("named", "restored", "wrong verdict"))
        yield f"{len(own):6}  {kind:30} {'  '.join(counts)}"
