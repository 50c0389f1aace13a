"""Checks that the files which `pyovn replace` has put into an upstream installation are still there."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from types import ModuleType

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Blank, Fix, command
from pyovn.catalogue.releases import OWN_RELEASE, is_older_version
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
)
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.ovsdb.foreign import Origin
from pyovn.schemas import nb, sb

PREFIXES = ("/usr/local", "/usr")
"""The usual places of an installation, in the order of a PATH."""
DAEMONS = ("ovn-controller", "ovs-vswitchd", "ovsdb-server", "ovn-northd")
SCHEMA_FILES = {"ovn-nb.ovsschema": nb, "ovn-sb.ovsschema": sb}
SCHEMAS = "schemas"
"""The name of both schema files on the command line."""
MARK = "pyovn replace"
"""Each replacement contains this text, and no file of upstream does."""
RPM_MACROS = "/etc/rpm/macros.zz-pyovn"
"""rpm reads such files in the order of their names, but before /etc/rpm/macros. The last definition counts."""
SKIPPED_BY_RPM = ("rpm", "--eval", "%{?_netsharedpath}")
"""The command that prints the paths which rpm leaves alone, separated by colons."""
_EBPF_DEVICE = "ovs-uplink"


def record_of(prefix: str, name: str) -> str:
    """The directory with the original of a replaced file. Its file `path` says where that came from.

    It is not in /var/lib, which a container may hide under a volume.
    """
    return f"{prefix}/lib/pyovn-replaced/{name}"


def usual_paths(prefix: str, name: str) -> tuple[str, ...]:
    if name in SCHEMA_FILES:
        return (f"{prefix}/share/ovn/{name}",)
    return f"{prefix}/sbin/{name}", f"{prefix}/bin/{name}"


def program_in(script: str) -> str:
    """The path of pyovn's program in the script that replaces a daemon; empty for a schema."""
    found = re.search(r"^program=(.+)", script, re.MULTILINE)
    return shlex.split(found[1])[0] if found else ""


def replaced_files(node: Node) -> list[tuple[str, str]]:
    """The prefix and name of each file that should be pyovn's."""
    prefixes = [node.prefix] if node.prefix else PREFIXES
    pairs = ((prefix, name) for prefix in prefixes for name in (*DAEMONS, *SCHEMA_FILES))
    return [pair for pair in pairs if node.system.exists(f"{record_of(*pair)}/path")]


def has_leftover_datapath(node: Node) -> bool:
    """Whether upstream's switch has followed pyovn's without a cleanup."""
    with suppress(CannotCheck):
        if node.has_switch and node.system.exists(f"/sys/class/net/{_EBPF_DEVICE}"):
            return "pyovn" not in node.switch_version and _EBPF_DEVICE in node.devices
    return False


def replacements(node: Node) -> Iterator[Fault]:
    """Check that no package upgrade has undone a replacement or will do so to a schema, that no conversion waits for
    its restart, that pyovn's program still exists, and that its eBPF datapath has not outlasted it.
    """
    if has_leftover_datapath(node):
        problem = "pyovn's eBPF datapath forwards beside upstream's switch; it duplicates packets and ignores ACLs"
        advice = "or replace and restore ovs-vswitchd again, with the restarts that those commands print"
        yield host_fault(problem, f"the device {_EBPF_DEVICE} exists", command("reboot", advice=advice))
    for prefix, name in replaced_files(node):
        path = next(filter(node.system.exists, usual_paths(prefix, name)), None)
        if path is None:
            continue
        text = node.system.read(path)
        program = program_in(text)
        if MARK not in text:
            yield _undone(node, name, path, record_of(prefix, name))
        elif name in SCHEMA_FILES:
            yield from _unprotected(node, path)
            yield from _awaited_conversion(node, SCHEMA_FILES[name])
        elif program and not node.system.exists(program):
            problem = f"pyovn's {name} has been removed, so upstream's runs after the next restart"
            fix = command("tar", "-C", "/opt", "-xf", Blank("BUNDLE"), advice=f"or run `pyovn restore {name}`")
            yield host_fault(problem, f"{path} starts {program}, which does not exist", fix)


def _undone(node: Node, name: str, path: str, record: str) -> Fault:
    evidence = f"{path} is upstream's file, although {record} exists"
    problem = f"a package upgrade or an interrupted command has undone the replacement of {name}"
    if name in SCHEMA_FILES:
        problem += "; the next start of its server may empty the database"
        return host_fault(problem, evidence, _replace(node, SCHEMAS, "before any restart"))
    return host_fault(problem, evidence, _replace(node, name, "or `restore`, to keep upstream's"))


def _unprotected(node: Node, path: str) -> Iterator[Fault]:
    if not node.system.exists(RPM_MACROS) or f"# {path}" not in node.system.read(RPM_MACROS).splitlines():
        return
    if path not in node.output(*SKIPPED_BY_RPM).strip().split(":"):
        problem = f"an upgrade by rpm would overwrite {path}, and the next start may then empty the database"
        evidence = f"another file overrides %_netsharedpath of {RPM_MACROS}"
        advice = f"add {path} to the other definition"
        yield host_fault(problem, evidence, command("grep", "-r", "_netsharedpath", "/etc/rpm", advice=advice))


def _awaited_conversion(node: Node, schema: ModuleType) -> Iterator[Fault]:
    if schema.SCHEMA not in node.servers:
        return
    (origin,) = node.fetch_of(schema.SCHEMA)(Origin, [[]], Origin.__columns__)[0]
    if is_older_version(origin.schema_version, schema.VERSION):
        problem = f"{schema.SCHEMA} is converted to OVN {OWN_RELEASE} at the next start of its server, as in a reboot"
        evidence = f"it has the schema {origin.schema_version}, and the replaced file {schema.VERSION}"
        advice = "it renews the backup, and prints the restart; or `restore`, to stay with your release"
        yield host_fault(problem, evidence, _replace(node, SCHEMAS, advice))


def _replace(node: Node, program: str, advice: str) -> Fix:
    options = [f"--prefix={node.prefix}"] if node.prefix else []
    return command("pyovn", "replace", *options, program, advice=advice)
