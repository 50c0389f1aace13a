"""awk(1), without running programs or opening files other than its operands."""

from __future__ import annotations

from pyovn.lab.unix.shell.arguments import parse
from pyovn.lab.unix.text.awk_parser import Parser, Rule
from pyovn.lab.unix.text.awk_values import Left, Program, truth
from pyovn.lab.unix.text.lines import unescaped
from pyovn.lab.unix.text.tool import Input


def awk(words: list[str], given: Input) -> tuple[str, int]:
    arguments = parse(words, "", "Fvf")
    chosen = arguments.given
    names = arguments.operands
    if not names and "f" not in chosen:
        raise ValueError("usage: awk [-F fs][-v var=value][prog | -f progfile][file ...]")
    rules = Parser(given.read(chosen["f"]) if "f" in chosen else names.pop(0)).rules()
    run = Program()
    run.variables["FS"] = unescaped(chosen.get("F", " "))
    for word in arguments.every.get("v", ()):
        name, _, value = word.partition("=")
        run.variables[name] = unescaped(value)
    try:
        return _run(rules, run, given, names)
    except IndexError:
        raise ValueError("a function has too few arguments") from None


def _run(rules: list[Rule], run: Program, given: Input, names: list[str]) -> tuple[str, int]:
    status = 0
    try:
        _special(rules, "BEGIN", run)
        lines = given.text(names).splitlines() if any(rule.patterns != ["BEGIN"] for rule in rules) else []
        for line in lines:
            run.variables["NR"] += 1
            run.read(line)
            _line(rules, run)
    except Left as left:
        status = left.status
    try:
        _special(rules, "END", run)
    except Left as left:
        status = left.status
    return "".join(run.printed), status


def _special(rules: list[Rule], name: str, run: Program) -> None:
    for rule in rules:
        if rule.patterns == [name]:
            rule.action(run)


def _line(rules: list[Rule], run: Program) -> None:
    try:
        for rule in rules:
            run.count()
            if _selected(rule, run):
                rule.action(run)
    except Left as left:
        if left.command != "next":
            raise


def _selected(rule: Rule, run: Program) -> bool:
    """Whether the rule's pattern or range selects the current line."""
    patterns = [pattern for pattern in rule.patterns if not isinstance(pattern, str)]
    if len(patterns) < len(rule.patterns):
        return False
    if len(patterns) < 2:
        return all(truth(pattern(run)) for pattern in patterns)
    first, last = patterns
    if not rule.inside and not truth(first(run)):
        return False
    rule.inside = not truth(last(run))
    return True
