"""Replaces `^NAME` in matches and actions by this chassis's values (ovn-nb(5), Chassis_Template_Var)."""

from __future__ import annotations

import re
from collections.abc import Mapping

from pyovn.logical.lexer import STRING_LITERAL

_TEMPLATE = re.compile(rf"{STRING_LITERAL}|\^([A-Za-z_][\w.]*)")


def expand_templates(text: str, variables: Mapping[str, str]) -> str:
    """Substitute the template variables outside quoted strings.

    An undefined variable is left in place, and later causes a syntax error.
    """
    if "^" not in text:
        return text
    return _TEMPLATE.sub(lambda found: variables.get(found[1], found[0]) if found[1] else found[0], text)


def template_names(text: str) -> frozenset[str]:
    """The variables used in the text."""
    return frozenset(name for name in _TEMPLATE.findall(text) if name) if "^" in text else frozenset()
