"""The daemons refer to the keys of map columns through their `Setting` declarations, never through string literals."""

import ast
import re
from itertools import pairwise
from pathlib import Path

import pytest

import pyovn
from pyovn.schemas import SETTINGS, settings_for

ROOT = Path(pyovn.__file__).parent
DAEMONS = ("northd", "controller", "vswitch", "interconnect", "vtep", "diagnostics/engine/reach")
DHCP, LEASES = ROOT / "northd/switch/dhcp.py", ROOT / "diagnostics/engine/reach/leases.py"
RENUMBERING = ROOT / "northd/problems/renumbering.py"
"""Exempt: their keys are DHCP options, which `northd/southbound/constants.py` declares with their codes."""
DUMMY = ROOT / "vswitch/host/dummy/devices.py"
"""Exempt: its keys are options of test devices, which the manual does not list."""
TASK, SESSIONS = ROOT / "vswitch/host/task.py", ROOT / "vswitch/host/bridge_sessions.py"
"""Exempt: their `options` are command-line options."""
MAPS = {"options", "other_config", "external_ids", "ipv6_ra_configs", "ids", "config"}


def is_map(node):
    """Whether an expression is a map column, or a variable with the name of one."""
    match node:
        case ast.Attribute(attr=name) | ast.Name(id=name) | ast.Constant(value=name) | ast.keyword(arg=name):
            return name in MAPS
    return False


def keys_of(value):
    """The keys of all dict literals in an expression."""
    return [key for node in ast.walk(value) if isinstance(node, ast.Dict) for key in node.keys]


def keys_in(node):
    """The expressions that a node uses as keys of a map column."""
    match node:
        case ast.Call(func=ast.Attribute(value=held, attr="get" | "pop" | "setdefault"), args=[key, *_]) if is_map(
            held
        ):
            return [key]
        case (
            ast.Subscript(value=held, slice=key)
            | ast.Compare(left=key, ops=[ast.In() | ast.NotIn()], comparators=[held])
        ) if is_map(held):
            return [key]
        case ast.Assign(targets=[held], value=value) if is_map(held):
            return keys_of(value)
        case ast.AnnAssign(target=held, value=value) | ast.AugAssign(target=held, value=value) if value and is_map(
            held
        ):
            return keys_of(value)
        case ast.keyword(value=value) if is_map(node):
            return keys_of(value)
        case ast.Call(func=function, args=arguments) if ast.unparse(function) != "Mutation":
            return [key for held, value in pairwise(arguments) if is_map(held) for key in (value, *keys_of(value))]
        case ast.Dict(keys=keys, values=values):
            return [key for held, value in zip(keys, values) if is_map(held) for key in keys_of(value)]
    return []


def spelled_keys(tree):
    """The strings that a module uses as keys, directly or by a constant."""
    constants = {ast.unparse(node.targets[0]): node.value for node in tree.body if isinstance(node, ast.Assign)}
    used = (
        constants.get(key.id) if isinstance(key, ast.Name) else key for node in ast.walk(tree) for key in keys_in(node)
    )
    return {
        key for key in used if isinstance(key, ast.Constant) and isinstance(key.value, str) and key.value[:1].isalpha()
    }


@pytest.mark.parametrize("package", DAEMONS)
def test_sources_use_declared_settings_instead_of_key_strings(package):
    files = sorted(set((ROOT / package).rglob("*.py")) - {DHCP, LEASES, RENUMBERING, DUMMY, TASK, SESSIONS})
    assert files
    found = [
        f"{file.relative_to(ROOT)}:{key.lineno} {key.value}"
        for file in files
        for key in spelled_keys(ast.parse(file.read_text()))
    ]
    assert not found, "declare these in pyovn/schemas/*_settings.py, and use the declarations"


def test_literal_setting_keys_are_detected():
    code = (
        'KEY = "a"\nrow.options.get(KEY)\n"b" in row.external_ids\nnew(other_config={"c": "1"})\n'
        "row.options[Declared.key]"
    )
    assert {key.value for key in spelled_keys(ast.parse(code))} == {"a", "b", "c"}


COMPOSED = re.compile(r"ic_route_(filter|deny)_(adv|learn)|dnat_force_snat_ip")
"""Settings whose keys are built at run time, so that their attribute names do not appear in the source."""


def test_every_setting_declared_with_readers_is_read_in_the_source():
    sources = (file for file in ROOT.rglob("*.py") if not file.name.endswith("_settings.py"))
    used = {name for file in sources for name in re.findall(r"\.(\w+)", file.read_text())}
    declared = [
        each for database in SETTINGS for settings in settings_for(database).values() for each in vars(settings).items()
    ]
    unread = [
        name
        for name, setting in declared
        if getattr(setting, "readers", ()) and name not in used and not COMPOSED.fullmatch(name)
    ]
    assert not unread, "read these, or declare them with readers=() and as having no effect"
