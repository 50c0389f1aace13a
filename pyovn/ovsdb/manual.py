"""Extracts the docstrings of table columns and other class attributes from the source, for the manual pages."""

from __future__ import annotations

import ast
import inspect
import itertools

from pyovn.ovsdb.row import Table


def column_docs(table: type[Table]) -> dict[str, str]:
    """The docstring of each column, keyed by column name."""
    return attribute_docs(table)


def attribute_docs(declared: type) -> dict[str, str]:
    """The docstring of each attribute of a class, keyed by attribute name."""
    (node,) = ast.parse(inspect.getsource(declared)).body
    assert isinstance(node, ast.ClassDef)
    docs: dict[str, str] = {}
    for statement, following in itertools.pairwise([*node.body, ast.Pass()]):
        targets = statement.targets if isinstance(statement, ast.Assign) else [getattr(statement, "target", None)]
        text = (
            following.value.value
            if isinstance(following, ast.Expr) and isinstance(following.value, ast.Constant)
            else ""
        )
        docs |= {target.id: " ".join(str(text).split()) for target in targets if isinstance(target, ast.Name)}
    return docs
