"""Open Virtual Network in Python: ovsdb-server, ovn-northd, ovn-controller, ovs-vswitchd and their tools.

docs/api.md lists the interfaces that programs may rely on. This module keeps the import paths of earlier releases
working. It loads the compatibility code only when such a path is used.
"""

import sys

__version__ = "26.3.10"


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
