"""Checks the matches that a command line writes, before they are committed."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.core.role import reach_packages
from pyovn.logical.set_names import GENERATED_SETS, group_of_set

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from pyovn.cli.ctl.rows import Row, Rows

ALLOW_INVALID = "PYOVN_ALLOW_INVALID_MATCH"
"""The environment variable that turns the refusal into a warning."""


def check_matches(nb: Rows, rules: list[Row]) -> None:
    """Refuse a rule that drops if its match does not parse, and warn of the sets that do not exist."""
    for rule in rules:
        match = rule["match"]
        if rule.table.has("action") and rule["action"] in ("drop", "reject"):
            _refuse_invalid(nb, rule.table.name, match)
        if "$" in match or "@" in match:
            nb.warnings += [("nbctl", f"{rule.table.name}: {text}") for text in _missing_sets(nb, match)]


def _refuse_invalid(nb: Rows, table: str, match: str) -> None:
    # The parser takes longer to import than most commands run.
    from pyovn.logical.widening import error_without_templates, syntax_error, widen

    invalid = widen(match, error_without_templates).invalid if syntax_error(match) else ()
    if not invalid:
        return
    text, error = invalid[0]
    place = f"at `{text}'" if text else "where a condition is missing"
    refusal = f"{table}: the match is invalid {place}: {error}"
    if nb.env.get(ALLOW_INVALID) == "1":
        nb.warnings.append(("nbctl", refusal))
    elif _is_of_newer_release(nb):
        nb.warnings.append(("nbctl", f"{table}: pyovn cannot parse the match {place}, but this newer OVN may"))
    else:
        raise CommandError(refusal)


def _is_of_newer_release(nb: Rows) -> bool:
    reach_packages()
    from pyovn.catalogue.releases import is_older_version
    from pyovn.schemas.nb import VERSION

    return is_older_version(VERSION, nb.schema.version)


def _missing_sets(nb: Rows, match: str) -> Iterator[str]:
    from pyovn.logical.lexer import tokenize

    names = {token.text: token.name for token in tokenize(match) if token.kind in ("$", "@")}
    for text, name in names.items():
        if text.startswith("@") and not nb.find("Port_Group", "name", name):
            yield f"port group {name} does not exist, so it counts as empty"
        elif text.startswith("$") and not _has_address_set(nb, name):
            yield f"address set {name} does not exist, so it counts as empty"


def _has_address_set(nb: Rows, name: str) -> bool:
    if name.startswith(GENERATED_SETS) or nb.find("Address_Set", "name", name):
        return True
    group = group_of_set(name)
    return group is not None and bool(nb.find("Port_Group", "name", group[0]))
