"""Finds classes that mypyc would compile into code that corrupts memory."""

import ast
import builtins
from importlib import import_module
from pathlib import Path

SETUP = Path(__file__).resolve().parents[1] / "setup.py"


def compiled_modules():
    """The modules that setup.py lists. It cannot be imported, because that would run the build."""
    assignments = (node for node in ast.parse(SETUP.read_text()).body if isinstance(node, ast.Assign))
    libraries = next(ast.literal_eval(node.value) for node in assignments if ast.unparse(node.targets) == "COMPILED")
    for directories in libraries.values():
        for directory, names in directories.items():
            for name in names.split():
                yield import_module(f"pyovn.{directory.replace('/', '.')}.{name}")


def test_compiled_exceptions_have_no_uncompiled_base_class():
    """mypyc stores an exception's attributes at the offset where a class written in Python has its weak references.

    The garbage collector then crashes, long after the exception was handled.
    """
    modules = list(compiled_modules())
    safe = {builtins.__name__, *(module.__name__ for module in modules)}
    unsafe = []
    for module in modules:
        for value in vars(module).values():
            is_exception = isinstance(value, type) and issubclass(value, BaseException)
            if is_exception and value.__module__ == module.__name__:
                unsafe += [(value, base) for base in value.__mro__ if base.__module__ not in safe]
    assert unsafe == []
