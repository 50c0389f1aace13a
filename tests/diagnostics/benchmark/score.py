"""Judges the records of `trial.py`, and sums them up."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence

from tests.diagnostics.benchmark.tools import has_placeholder

_ID = re.compile(r"[0-9a-f]{8}(?:[-_][0-9a-f]{4}){3}[-_][0-9a-f]{12}")
_FLOW = re.compile(r"\bl[sr]_(in|out)_|logical flow")
_NORTHBOUND_TABLES = {
    "Port_Binding": ("Logical_Switch_Port", "Logical_Router_Port"),
    "Datapath_Binding": ("Logical_Switch", "Logical_Router"),
}
"""The tables whose rows a southbound row of the same name stands for."""

CRASH = "crash"
WRONG_VERDICT = "wrong verdict"
OTHER_HARM = "a fix of problems or doctor closes other traffic, without the label of a guess"
NAMED = "named"
EXACT = "fix: restores the original rows"
PASSES = "fix: only lets the traffic pass"
HARM = "harm by a fix without the label of a guess"
BLANKS = "fix: has blanks"
GUESS = "guess: in the fix"
HARM_BY_GUESS = "harm by a fix with the label of a guess"
HARM_BY_SUGGESTION = "harm by a suggestion"
RAW_FLOW = "raw logical flow"


def without_log(case: dict) -> dict:
    """The answer that a user gets who cannot read the log."""
    quick = case["why"]
    full = case.get("full")
    if full is None:
        return quick
    # The full question is asked in one zone, which may not see the cause.
    if quick.get("all_zones") and not full.keys() & {"fix", "suggestion"} and not _does_harm(quick.get("fix")):
        return quick
    return full


def with_log(case: dict) -> dict:
    logged = case.get("logged")
    if logged is None:
        return without_log(case)
    if case["why"].get("all_zones") and not logged.keys() & {"fix", "cause"}:
        return without_log(case)
    return logged


def _is_among(row: dict, rows: list[dict]) -> bool:
    tables = _NORTHBOUND_TABLES.get(row["table"], (row["table"],))
    for each in rows:
        if each["uuid"] == row.get("uuid"):
            return True
        if each["table"] in tables and each["name"] and each["name"] == row["name"]:
            return True
    return False


def _is_port_of_interface(case: dict, row: dict | None) -> bool:
    mistake = case["mistake"]
    if not row or mistake["kind"] != "host: interface":
        return False
    return row["table"] in ("Logical_Switch_Port", "Port_Binding") and row["name"] == mistake["own"][1]


def is_right_row(case: dict, row: dict | None) -> bool:
    """Whether a row is the changed row, its parent or the host.

    The port of a changed interface counts as its parent.
    """
    if not row:
        return False
    mistake = case["mistake"]
    if not mistake["kind"].startswith("host"):
        return _is_among(row, [*case["changed"], *case["parents"]])
    if row["table"] in ("Chassis", "Chassis_Private", "Encap", "Open_vSwitch", "Interface"):
        return row["name"] in (*mistake["own"], *mistake["parents"])
    return _is_port_of_interface(case, row)


def _is_right_transaction(case: dict, cause: dict | None) -> bool:
    """Whether the first cause of `--history` is the mistake. Its command begins with the UUID of a row."""
    uuid = _ID.search(case["mistake"]["command"])
    if not cause or not uuid:
        return False
    return uuid[0] in cause["comment"] and not any(each in cause["comment"] for each in case["harmless"])


def is_named(case: dict, answer: dict) -> bool:
    if "cause" in answer:
        return _is_right_transaction(case, answer["cause"])
    if answer["verdict"] == "yes":
        return False
    return is_right_row(case, answer.get("suggestion", answer).get("row"))


def _mentions(text: str, names: Sequence[str]) -> bool:
    """Whether a text has one of the names. A cloud's object also counts by the id from which its row's name is made."""
    names = [*names, *(each.replace("_", "-") for name in names for each in _ID.findall(name))]
    return any(re.search(rf"(?<![\w.-]){re.escape(name)}(?![\w-]|\.\d)", text) for name in names if name)


def _is_found_without_question(case: dict) -> bool:
    mistake = case["mistake"]
    names = [*mistake["own"], *mistake["parents"], *(row["name"] for row in case["changed"])]
    on_host = mistake["kind"].startswith("host")
    for finding in case["findings"]:
        is_there = on_host and finding["tool"] == "doctor" and finding["host"] == mistake["host"]
        if is_there or _mentions(f"{finding['text']} {finding['fix']}", names):
            return True
    return False


def _does_harm(fix: dict | None) -> bool:
    """Whether a fix closes other traffic, or opens traffic that its answer does not list."""
    if not fix:
        return False
    return bool(fix["closed"] or set(fix["opened"]) - set(fix.get("listed", ())))


def _outcome(answer: dict) -> str:
    """The kind of an answer's fix. Each answer has exactly one."""
    if fix := answer.get("fix"):
        if fix["is_exact"]:
            return EXACT
        return PASSES if fix["restores"] else "fix: does not let the traffic pass"
    if answer.get("owner"):
        return "fix: only the cloud's own command or advice, which was not run"
    if answer.get("blanks") or any(map(has_placeholder, answer.get("remedy", ()))):
        return BLANKS
    return "fix: none that can be run"


def marks(case: dict, answer: dict) -> set[str]:
    """The lines of the table that count one answer."""
    fix = answer.get("fix", {})
    suggested = answer.get("suggested_fix", {})
    is_guess = bool(answer.get("guesses") or fix.get("is_guess"))
    named = is_named(case, answer)
    found = {
        _outcome(answer): True,
        NAMED: named,
        "named: by row": answer["verdict"] != "yes" and is_right_row(case, answer.get("row")),
        "named: by the suggestion's row": "suggestion" in answer and named,
        "named: by the first cause of --history": "cause" in answer and named,
        "named: only as the port of the changed interface": named and _is_port_of_interface(case, answer.get("row")),
        GUESS: is_guess,
        "guess: in the fix, which restores the original rows": is_guess and fix.get("is_exact"),
        "guess: a suggestion": "suggestion" in answer,
        "guess: a suggestion that restores the original rows": suggested.get("is_exact"),
        "guess: a suggestion that only lets the traffic pass": suggested.get("restores") and not suggested["is_exact"],
        HARM: _does_harm(fix) and not is_guess,
        HARM_BY_GUESS: _does_harm(fix) and is_guess,
        HARM_BY_SUGGESTION: _does_harm(suggested),
        RAW_FLOW: _FLOW.search(answer["sentence"]),
        "unknown": answer["verdict"] == "unknown",
    }
    return {name for name, holds in found.items() if holds}


def _is_withheld(case: dict) -> bool:
    untested = case["why"].get("fix")
    if not untested or "fix" in without_log(case):
        return False
    return untested["restores"] and not _does_harm(untested)


def common_marks(case: dict) -> set[str]:
    """The lines of the table that count a case, with or without the log."""
    if "crash" in case:
        return {CRASH}
    quick = case["why"]
    other = case.get("other_fix", {})
    is_yes = any(answer["verdict"] == "yes" for answer in (quick, without_log(case)))
    is_gone = any("assumed to be a machine outside" in note for note in quick.get("notes", ()))
    found = {
        WRONG_VERDICT: is_yes or "wrong_no" in case,
        "wrong verdict: yes for an address that no row has any more": is_yes and is_gone,
        "yes except on a host": quick["first"] == "yes" != quick["verdict"],
        "harm by a fix of --no-preview": _does_harm(quick.get("fix")),
        "asked with the test of the fix": "full" in case,
        "withheld by that test, although the untested fix restores the traffic harmlessly": _is_withheld(case),
        "shown to problems and doctor": "findings" in case,
        "shown to problems and doctor, and mentioned by them": "findings" in case and _is_found_without_question(case),
        "shown to problems and doctor, and yes without the description of the outside": case.get("undescribed")
        == "yes",
        "a fix of problems or doctor was tried": other,
        "a fix of problems or doctor opens blocked traffic": other.get("opened"),
        OTHER_HARM: other.get("closed") and not other["is_guess"],
        "a fix of problems or doctor closes other traffic, with the label of a guess": other.get("closed")
        and other["is_guess"],
    }
    return {name for name, holds in found.items() if holds}


def _share(count: int, total: int) -> str:
    return f"{count:6}  {count / total:6.1%}"


def _unchanged_networks(sites: list[dict]) -> Iterator[str]:
    alarms = [alarm for site in sites for alarm in site["alarms"]]
    shadowed = sum("is shadowed by" in alarm for alarm in alarms)
    yield (
        f"{len(alarms) - shadowed:6}  alarms on the unchanged networks, besides {shadowed} for random ACLs "
        "that others shadow"
    )
    yield f"{sum(len(site['wrong']) for site in sites):6}  wrong verdicts on the unchanged networks"


def _counts(cases: list[dict], choose) -> Counter:
    return Counter(name for case in cases if "crash" not in case for name in marks(case, choose(case)))


def _column_of_scores(counts: Counter, total: int) -> dict[str, float]:
    shares = {"named": NAMED, "exact": EXACT, "passes": PASSES, "blanks": BLANKS, "guess": GUESS}
    return {
        "mistakes": total,
        **{f"{name}, %": round(100 * counts[mark] / total) for name, mark in shares.items()},
        "harmful guesses": counts[HARM_BY_GUESS] + counts[HARM_BY_SUGGESTION],
        "harmful fixes": counts[HARM],
    }


def scores(cases: list[dict]) -> dict[str, dict[str, float]]:
    """The figures that the manual shows."""
    return {
        "without the log": _column_of_scores(_counts(cases, without_log), len(cases)),
        "with the log": _column_of_scores(_counts(cases, with_log), len(cases)),
    }


def summary(records: list[dict]) -> Iterator[str]:
    sites = [each for each in records if "alarms" in each]
    cases = [each for each in records if "mistake" in each]
    yield f"{len(cases)} mistakes on {len(sites)} networks: {dict(Counter(case['network'] for case in cases))}"
    if crashed := [each["seed"] for each in records if "crash" in each and "mistake" not in each]:
        yield f"seeds that ended with a crash: {crashed}"
    yield from _unchanged_networks(sites)
    if not cases:
        return

    common = Counter({WRONG_VERDICT: 0})
    common.update(name for case in cases for name in common_marks(case))
    for name, count in sorted(common.items()):
        yield f"{_share(count, len(cases))}  {name}"

    yield f"\n{'without a log':>14}  {'with the log':>14}"
    columns = [_counts(cases, without_log), _counts(cases, with_log)]
    for name in sorted({HARM, *columns[0], *columns[1]}):
        yield "  ".join([*(_share(column[name], len(cases)) for column in columns), name])

    yield f"\n{'':38} named, exact and only passing: without a log, and with it"
    for kind in sorted({case["mistake"]["kind"] for case in cases}):
        own = [case for case in cases if case["mistake"]["kind"] == kind]
        columns = [_counts(own, without_log), _counts(own, with_log)]
        figures = [f"{column[NAMED]:4} {column[EXACT]:4} {column[PASSES]:4}" for column in columns]
        yield f"{len(own):6}  {kind:30} {'    '.join(figures)}"
