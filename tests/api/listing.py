"""Lists the package's stable API: each promised name with its parameters, as a line such as
`pyovn.packet.arp:parse(data)`.

`python -m tests.api.listing` adds new names to the stored listing. It never removes a line.
"""

from __future__ import annotations

import ast
import dis
import importlib
import inspect
import pkgutil
from inspect import Parameter
from itertools import pairwise
from pathlib import Path

from msgspec import NODEFAULT, Struct

STORED = Path(__file__).with_name("promised.txt")
PACKAGES = ("ovsdb", "schemas", "query", "openflow", "packet", "logical")
"""The packages with a stable API. A name in them is promised if it is in the stored listing or in its module's
`__all__`.
"""
LAB = (
    "pyovn.lab.node:Node",
    "pyovn.lab.machine:Machine",
    "pyovn.lab.guest:Guest",
    "pyovn.lab.shell:Outcome",
    "pyovn.lab.frames:CapturedFrames",
    "pyovn.lab.ping:Options",
    "pyovn.lab.real.lab_sockets:Sockets",
    "pyovn.lab.real.lab_sockets:Zone",
)
"""The classes of objects that `pyovn.lab` and the pytest fixtures return, which are promised too."""
POSITIONAL = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
VARIADIC = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)


def is_ours(thing):
    return str(getattr(thing, "__module__", "")).startswith("pyovn.")


def modules():
    for package in PACKAGES:
        top = importlib.import_module(f"pyovn.{package}")
        names = [found.name for found in pkgutil.walk_packages(top.__path__, f"{top.__name__}.")]
        yield from (importlib.import_module(name) for name in [top.__name__, *names] if "._" not in name)


def promised():
    """The functions and classes by `module:name`."""
    objects = {name: pkgutil.resolve_name(name) for name in LAB}
    lab = importlib.import_module("pyovn.lab")
    objects |= {f"pyovn.lab:{name}": getattr(lab, name) for name in lab.__all__}
    recorded = {line.partition("(")[0] for line in stored()}
    for module in modules():
        for name, value in vars(module).items():
            if f"{module.__name__}:{name}" in recorded or name in getattr(module, "__all__", ()):
                objects[f"{module.__name__}:{name}"] = value
    return objects


def members(cls):
    """The public methods, fields and attributes that a class has from this package."""
    names = set()
    for base in filter(is_ours, cls.__mro__):
        names |= {*vars(base), *vars(base).get("__annotations__", ())}
        if inspect.isfunction(init := vars(base).get("__init__")):
            steps = list(dis.get_instructions(init))
            names |= {
                step.argval
                for load, step in pairwise(steps)
                if step.opname == "STORE_ATTR" and "self" in str(load.argval)
            }
    return {name for name in names if not name.startswith("_")}


def fields(struct):
    """A `Struct`'s fields as parameters.

    `inspect.signature` would evaluate annotations that may be imported only for type checking.
    """
    names = struct.__struct_fields__
    defaults = struct.__struct_defaults__
    for name, default in zip(names, (NODEFAULT,) * (len(names) - len(defaults)) + defaults):
        kind = Parameter.POSITIONAL_OR_KEYWORD if name in struct.__match_args__ else Parameter.KEYWORD_ONLY
        yield Parameter(name, kind, default=Parameter.empty if default is NODEFAULT else ...)


def parameters(thing):
    """The parameters without annotations and default values.

    None for non-callables, enums, protocols and third-party classes.
    """
    if inspect.isclass(thing) and (
        not is_ours(thing) or hasattr(thing, "__members__") or getattr(thing, "_is_protocol", False)
    ):
        return None
    if isinstance(thing, type) and issubclass(thing, Struct):
        return list(fields(thing))
    try:
        found = (
            inspect.signature(thing).parameters.values() if inspect.isclass(thing) or inspect.isroutine(thing) else None
        )
    except (TypeError, ValueError):
        return None
    return (
        None
        if found is None
        else [Parameter(p.name, p.kind, default=p.empty if p.default is p.empty else ...) for p in found]
    )


def written(name, thing):
    found = parameters(thing)
    return name if found is None else name + str(inspect.Signature(found)).replace("Ellipsis", "...")


def lines():
    """A line for each function, class and member."""
    for name, thing in promised().items():
        yield written(name, thing)
        if inspect.isclass(thing):
            yield from (written(f"{name}.{member}", getattr(thing, member, None)) for member in members(thing))


def calls(text):
    """The calls with the most and the fewest arguments that a signature such as `(a, b=..., *, c)` permits, as
    (positional, keywords).
    """
    given = ast.parse(f"def f{text}: pass").body[0].args
    only = [p.arg for p in given.posonlyargs]
    either = [p.arg for p in given.args]
    named = [p.arg for p in given.kwonlyargs]
    needed = [p.arg for p, default in zip(given.kwonlyargs, given.kw_defaults) if default is None]
    positional = only + either
    more = ["*"] * 9 * bool(given.vararg)
    others = ["any_other"] * bool(given.kwarg)
    return [
        (positional + more, named + others),
        (only, either + named),
        (positional[: len(positional) - len(given.defaults)], needed),
    ]


def broken(line):
    """Why the API no longer matches a line of the listing, or "" if it still does."""
    name, bracket, rest = line.partition("(")
    module, _, path = name.partition(":")
    top, _, member = path.partition(".")
    try:
        value = pkgutil.resolve_name(f"{module}:{top}")
    except (ImportError, AttributeError):
        return "is gone"
    if member and not hasattr(value, member) and member not in members(value):
        return "is gone"
    value = getattr(value, member, None) if member else value
    if isinstance(value, property) and bracket:
        return ""  # Skip the parameters of a property that returns a callable; test_forwards.py tests such properties.
    return changed(bracket + rest, value) if bracket else ""


def changed(text, thing):
    """Why a call with the listed parameters `text` now fails or binds its arguments differently.

    Empty if all such calls still work.
    """
    if not callable(thing):
        return "cannot be called"
    current = parameters(thing)
    if current is None:
        return ""
    for positional, keywords in calls(text):
        try:
            bound = inspect.Signature(current).bind(*positional, **{keyword: keyword for keyword in keywords})
        except TypeError as error:
            return f"is {written('', thing)}: {error}"
        # A promised positional parameter may be renamed only if its old name remains as a keyword-only parameter.
        kept = [p.name for p in current if p.kind is p.KEYWORD_ONLY]
        moved = [
            p.name
            for p in current
            if p.kind is p.POSITIONAL_OR_KEYWORD and bound.arguments.get(p.name, p.name) not in (p.name, *kept)
        ]
        if moved and "/" not in text:
            return f"is {written('', thing)}: {moved[0]} has the place of {bound.arguments[moved[0]]}"
    return ""


def stored():
    return STORED.read_text().splitlines()


if __name__ == "__main__":
    STORED.write_text("".join(f"{line}\n" for line in sorted({*stored(), *lines()})))
