"""Open Virtual Network in Python: ovsdb-server, ovn-northd, ovn-controller, ovs-vswitchd and their tools.

docs/api.md lists the interfaces that programs may rely on. This module keeps the names of earlier releases working.
It loads the compatibility code only when such a name is used.
"""

import sys

__version__ = "26.3.12"


def forward(module: str, **names: str) -> None:
    """Keep moved names available in `module`.

    Each keyword gives a name and its new location, as `name="module:name"`. If `module` is being run by `python -m` and
    `main` is among the names, call `main`.
    """

    def find(name: str) -> object:
        if name not in names:
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        from pkgutil import resolve_name

        return resolve_name(names[name])

    vars(sys.modules[module])["__getattr__"] = find
    if module == "__main__" and "main" in names:
        sys.exit(sys.modules[module].main())


def forward_members(cls: type, **names: str) -> None:
    """Keep renamed methods and attributes of a class available. Each keyword is `old_name="new_name"`.

    The old names are declared in advance, because a `__getattr__` would slow down access to all other attributes.
    """
    for old_name, new_name in names.items():
        setattr(cls, old_name, _RenamedMember(new_name))


class _RenamedMember:
    """A descriptor that reads and writes another member. It also works on a class that mypyc has compiled."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __get__(self, instance: object, owner: type | None = None) -> object:
        return getattr(owner if instance is None else instance, self._name)

    def __set__(self, instance: object, value: object) -> None:
        setattr(instance, self._name, value)


class _MovedModules:
    """The import finder for moved modules.

    It is last in `sys.meta_path`, so Python asks it only for modules that have no file.
    """

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> object:
        if not name.startswith("pyovn.") or name.startswith("pyovn.forwards"):
            return None
        from importlib import import_module

        return import_module("pyovn.forwards.modules").find_spec(name)


sys.meta_path.append(_MovedModules)  # type: ignore[arg-type]
