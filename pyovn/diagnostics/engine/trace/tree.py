"""The result of a trace as a tree, and three formats to print it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum


class Kind(Enum):
    """The kind of a line in a trace, which decides the output formats that show it."""

    PIPELINE = "a pipeline of a datapath, or a multicast group"
    TABLE = "a flow that matched"
    ACTION = "an action as written"
    CHANGE = "a change to a header field"
    OUTPUT = "an output to a port"
    REMARK = "an assumption or a fault"
    TRANSFORMATION = "a new or transformed packet, such as a clone or an ARP request"


_TITLED = (Kind.PIPELINE, Kind.TRANSFORMATION)
_LEAVES = (Kind.ACTION, Kind.CHANGE, Kind.OUTPUT, Kind.REMARK)
INDENT = "    "


@dataclass(slots=True)
class Node:
    """One step of a trace. `text` is its detailed form, and `brief` its minimal form if that differs."""

    kind: Kind
    text: str
    brief: str = ""
    indented: bool = False
    """Whether the node is indented even if it is the last of its siblings."""
    children: list[Node] = field(default_factory=list)

    def add(self, kind: Kind, text: str, brief: str = "", *, indented: bool = False) -> Node:
        """Add a step below this one."""
        node = Node(kind, text, brief, indented)
        self.children.append(node)
        return node


def _detailed(nodes: list[Node], depth: int) -> Iterator[str]:
    """The lines of `--detailed`, which show every step.

    The last of several siblings is not indented, like a tail call.
    """
    shown = [node for node in nodes if node.kind is not Kind.CHANGE]
    for node in shown:
        inner = node is not nodes[-1] or node.indented or node.kind in _LEAVES
        margin = INDENT * (depth + inner)
        if node.kind in _TITLED:
            yield ""
            yield margin + node.text
            yield margin + "-" * len(node.text)
        else:
            yield margin + node.text
        yield from _detailed(node.children, depth + 2 * inner)


def _block(title: str, inner: list[str], margin: str) -> Iterator[str]:
    """A title with its steps in braces, if there are any."""
    if not inner:
        yield f"{margin}{title};"
        return
    yield f"{margin}{title} {{"
    yield from inner
    yield f"{margin}}};"


def _summary(nodes: list[Node], depth: int) -> Iterator[str]:
    """The lines of `--summary`, which show pipelines and actions as nested blocks."""
    for node in nodes:
        margin = INDENT * depth
        if node.kind is Kind.TABLE:
            yield from _summary(node.children, depth)
        elif node.kind is Kind.ACTION:
            if not node.text.startswith("next("):
                yield margin + node.text
        elif node.kind in (Kind.OUTPUT, Kind.REMARK):
            yield f"{margin}{node.text};"
        elif node.kind in _TITLED:
            yield from _block(node.text, list(_summary(node.children, depth + 1)), margin)


def _minimal(nodes: list[Node], depth: int) -> Iterator[str]:
    """The lines of `--minimal`, which show only the steps that are visible outside the network."""
    for node in nodes:
        margin = INDENT * depth
        if node.kind in (Kind.TABLE, Kind.PIPELINE):
            yield from _minimal(node.children, depth)
        elif node.kind in (Kind.CHANGE, Kind.REMARK):
            yield f"{margin}{node.text};"
        elif node.kind is Kind.OUTPUT and node.brief:
            yield f"{margin}{node.brief};"
        elif node.kind is Kind.TRANSFORMATION:
            yield from _block(node.text, list(_minimal(node.children, depth + 1)), margin)


FORMS = {"detailed": _detailed, "summary": _summary, "minimal": _minimal}
"""The formats by the names of their options, in printing order."""


def format_trace(nodes: list[Node], forms: list[str]) -> str:
    """The trace in each format, with a heading for each if there are several."""
    lines: list[str] = []
    for name, form in FORMS.items():
        if name in forms:
            if len(forms) > 1:
                lines.append(f"# {name.capitalize()} trace.")
            lines += form(nodes, 0)
    return "".join(line + "\n" for line in lines)
