"""The schemas of OVN and Open vSwitch as typed classes, one module per database.

A table is a class (`pyovn.ovsdb.row`), a column is an annotated attribute, and the column's docstring is its entry in
the manual. The schema files are generated from these classes. The keys of map columns such as `options` are declared in
the modules `*_settings` (see `setting.py`). Code reads a setting through its declaration, which also drives completion,
warnings and the manual.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from types import ModuleType

    from pyovn.ovsdb.data.schema import DatabaseSchema
    from pyovn.ovsdb.row import Table
    from pyovn.schemas.setting import Settings

MODULES = {
    "OVN_Northbound": "nb",
    "OVN_Southbound": "sb",
    "OVN_IC_Northbound": "ic_nb",
    "OVN_IC_Southbound": "ic_sb",
    "Open_vSwitch": "vswitch",
    "hardware_vtep": "vtep",
    "Local_Config": "local_config",
    "_Server": "server",
}
"""The module that declares each database."""


def _module(name: str) -> ModuleType:
    return __import__(f"{__name__}.{name}", fromlist=["__name__"])


def classes_for(schema: DatabaseSchema) -> Mapping[str, type[Table]]:
    """The row classes of a database, keyed by table name. These are the classes declared in this package if `schema`
    equals the declared schema; otherwise they are created from `schema`.
    """
    from pyovn.ovsdb.data.schema import canonical
    from pyovn.ovsdb.row import schema_of, tables_for, tables_of

    if schema.name in MODULES:
        module = _module(MODULES[schema.name])
        if canonical(schema_of(module)) == canonical(schema):
            return tables_of(module)
    return tables_for(schema)


def declared_schema(database: str) -> DatabaseSchema:
    """The schema of a database in this release."""
    from pyovn.ovsdb.row import schema_of

    return schema_of(_module(MODULES[database]))


def settings_for(database: str) -> dict[str, type[Settings]]:
    """The settings of a database's map columns, keyed by `Table.column`. It imports only the settings module, so
    command-line tools start quickly.
    """
    from pyovn.schemas.setting import settings_of

    return settings_of(_module(SETTINGS[database])) if database in SETTINGS else {}


SETTINGS = {
    "OVN_Northbound": "nb_settings",
    "OVN_Southbound": "sb_settings",
    "OVN_IC_Northbound": "ic_nb_settings",
    "OVN_IC_Southbound": "ic_sb_settings",
    "Open_vSwitch": "vswitch_settings",
}
"""The module that declares the settings of each database."""

FILES = {
    "ovn-nb.ovsschema": "nb",
    "ovn-sb.ovsschema": "sb",
    "ovn-ic-nb.ovsschema": "ic_nb",
    "ovn-ic-sb.ovsschema": "ic_sb",
    "vswitch.ovsschema": "vswitch",
    "vtep.ovsschema": "vtep",
    "local-config.ovsschema": "local_config",
}
"""The names of upstream's schema files, with the modules that declare the same schemas."""


def schema_of_file(path: str) -> DatabaseSchema | None:
    """The built-in schema for a schema file name such as `ovn-nb.ovsschema`, or None. It lets databases be created
    where that file is not installed.
    """
    from pyovn.ovsdb.row import schema_of

    module = FILES.get(path.rpartition("/")[2])
    return None if module is None else schema_of(_module(module))
