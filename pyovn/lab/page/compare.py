"""Compares the output shown on a page with the lab's output."""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass

UUID = "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}"
_ANYTHING = re.compile(rf"…|{UUID}")
_ELLIPSIS = re.compile(r"\s*(?:…|\.{3,}|\[\.{3,}\]|<(?:snip|omitted)>|\^C.*)\s*")
_COLUMN = re.compile(r"([a-z_0-9]+)\s*: ")
_CHANGING = (
    (re.compile(UUID), "UUID"),
    (re.compile(r'"'), ""),
    (re.compile(r"\btime[= ]\s*[\d.]+\s*ms\b"), "time"),
    (re.compile(r"\bovn-[0-9a-f]{6}-\d\b"), "ovn-TUNNEL"),
    (re.compile(r"(?<=  )[\d.]+ ms\b|^\d\d:\d\d:\d\d\.\d+"), "time"),
    (re.compile(r"^rtt .*"), "rtt"),
    (re.compile(r"\b(?:cookie|duration|n_packets|n_bytes|idle_age|hard_age|xid|pid|fd)=[\w.]+"), "counter"),
    (re.compile(r"renewal in \d+ seconds"), "renewal"),
    (re.compile(r"\b(?:ovs_)?version: \d\S*"), "version"),
    (re.compile(r"\b\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d\S*"), "date"),
    (re.compile(r"\s+"), " "),
)
"""Patterns for output that varies between runs or releases and is ignored."""


_LOST = re.compile(r", [1-9]\d?(?:\.\d+)?% packet loss")
_PINGED = re.compile(r"\d+ bytes from |\d+ packets transmitted|From .* icmp_seq")
_COUNTED = re.compile(r"icmp_(?:seq|req)=\d+|^\d+ packets transmitted, \d+ received,(?: \+\d+ errors,)?|\^C")
"""The parts of ping's output that depend on when it is interrupted."""
_MORE = re.compile(
    r', local_ip="[^"]*"|local_ip="[^"]*", |nw_frag=no,|^\s*(?:fail_mode: secure|datapath_type: system)$'
    r"|^\s*reg\d+\[\d+\] = check_(?:in|out)_port_sec\(\);$|^\s*(?:ipv6-lla|router-port): .*|^\s*type: router$|^Route "
    r"Table <main>:$"
)
"""Parts of output lines that only newer releases print."""
_BANNER = re.compile(r"^(?:Internet Systems|Copyright|All rights|For info, please|Created duid).*")


@dataclass(frozen=True, slots=True)
class Difference:
    """The lines that are only on the page (`missing`), and the lines that are only in the lab's output (`added`)."""

    missing: tuple[str, ...] = ()
    added: tuple[str, ...] = ()
    why: str = ""
    """A verified explanation: the lab prints everything that the page shows, plus additional columns."""
    guess: str = ""
    """A possible but unverified cause; the difference still counts as a failure."""
    rest: tuple[tuple[str, ...], tuple[str, ...]] = ((), ())
    """The missing and added lines that neither `why` nor `guess` explains."""

    def __bool__(self) -> bool:
        return bool(self.missing or self.added)


SAME = Difference()


def matches(expected: tuple[str, ...], printed: str) -> bool:
    """Whether the output matches the expected lines of a page written for the lab.

    `…` matches any text, and a UUID matches any other UUID. If there is no `…`, the order of lines is ignored.
    """
    lines = [f"{line.rstrip()}\n" for line in printed.rstrip("\n").splitlines()]
    pattern = "".join(_line_pattern(line) for line in expected)
    if re.fullmatch(pattern, "".join(lines)):
        return True
    return sorted(_nameless(f"{line}\n") for line in expected) == sorted(map(_nameless, lines))


def _nameless(line: str) -> str:
    return re.sub(UUID, "-", line)


def _line_pattern(line: str) -> str:
    if line.strip() == "…":
        return "(?:[^\n]*\n)*"
    literals = (re.escape(text) for text in _ANYTHING.split(line))
    wild = ("[^\n]*" if found == "…" else UUID for found in _ANYTHING.findall(line))
    return "".join(text + next(wild, "") for text in literals) + "\n"


def compare(expected: tuple[str, ...], printed: str) -> Difference:
    """The differences between the page's lines and the output, ignoring values that vary between runs."""
    lines = printed.splitlines()
    commented = any(line.lstrip().startswith("#") for line in lines)
    wanted = [line for line in expected if line.strip() and (commented or not line.lstrip().startswith("#"))]
    shortened = is_shortened(expected)
    wanted = [line for line in wanted if not _ELLIPSIS.fullmatch(line)]
    left = Counter(steady(line) for line in lines if line.strip())
    missing: list[str] = []
    for line in wanted:
        form = next((form for form in (steady(line), steady(re.sub(r"\s+#\s.*", "", line))) if left[form] > 0), None)
        if form is None:
            missing.append(line)
        else:
            left[form] -= 1
    added: list[str] = []
    if not shortened:
        for line in lines:
            form = steady(line)
            if line.strip() and left[form] > 0:
                left[form] -= 1
                added.append(line)
    return _explained(tuple(missing), tuple(added), shares_lines=len(missing) < len(wanted))


def compare_interrupted(expected: tuple[str, ...], printed: str) -> Difference:
    """Compare the output of a ping that has no count, which the page's author interrupted.

    Only the kinds of replies and the loss rate are compared, and the page's output may end anywhere.
    """
    old, new = (
        tuple(dict.fromkeys(steady(_COUNTED.sub("", line)) for line in lines))
        for lines in (expected, printed.splitlines())
    )
    return compare(old if any("packet loss" in line for line in old) else (*old, "…"), "\n".join(new))


def is_shortened(expected: tuple[str, ...]) -> bool:
    """Whether the expected output has a marker for omitted lines, such as `...`."""
    return any(_ELLIPSIS.fullmatch(line) for line in expected)


def steady(line: str) -> str:
    """The line with placeholders instead of the values that vary between runs, such as UUIDs, times and counters."""
    for pattern, name in _CHANGING:
        line = pattern.sub(name, line)
    return line.strip()


def _explained(missing: tuple[str, ...], added: tuple[str, ...], *, shares_lines: bool) -> Difference:
    """Build a `Difference`, with a verified reason or with guesses if they explain all differing lines."""
    shown, printed = (_columns(lines) for lines in (missing, added))
    if {"_uuid", "name"} & (shown ^ printed) or not shares_lines:
        # Whole rows differ, so do not report differences between columns.
        shown = printed = set()
    old = _without_columns(missing, shown - printed)
    new = _without_columns(added, printed - shown)
    if added and not missing and not new:
        return Difference(missing, added, f"the lab also prints the columns {', '.join(sorted(printed))}")
    if len(missing) == len(added) == 1 and _has_more_titles(missing[0], added[0]):
        return Difference(missing, added, "the lab's table has more columns")
    is_lossy = any(map(_LOST.search, old)) and any(" 0% packet loss" in line for line in new)
    guesses = {
        "packets were lost when the page was written": is_lossy,
        f"the page's release has the columns {', '.join(sorted(shown - printed))}": bool(shown - printed),
        "the page's release prints less": bool(printed - shown) or any(map(_MORE.search, new)),
        "the page's dhclient prints a banner": any(map(_BANNER.search, old)),
    }
    left, right = (
        Counter(filter(None, (steady(known.sub("", line)) for line in lines if not (is_lossy and _PINGED.match(line)))))
        for lines, known in ((old, _BANNER), (new, _MORE))
    )
    rest = tuple((left - right).elements()), tuple((right - left).elements())
    return Difference(
        missing, added, "", "" if any(rest) else "; ".join(text for text, fits in guesses.items() if fits), rest
    )


def _columns(lines: tuple[str, ...]) -> set[str]:
    return {match[1] for line in lines if (match := _COLUMN.match(line))}


def _without_columns(lines: tuple[str, ...], columns: set[str]) -> list[str]:
    return [line for line in lines if not _columns((line,)) & columns]


def _has_more_titles(old: str, new: str) -> bool:
    """Whether the table header `new` has all column titles of `old` in the same order, possibly with others."""
    titles = iter(new.split())
    return new.isupper() and all(title in titles for title in old.split())
