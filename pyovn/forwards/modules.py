"""Modules of earlier releases that no longer have a file.

The tables give the source code that is run in place of each.
"""

from __future__ import annotations

from importlib import util
from importlib.abc import InspectLoader
from importlib.machinery import ModuleSpec

_RUN = "\nif __name__ == '__main__': raise SystemExit(main())"
_DAEMONS = {
    "central": "ovn_central",
    "controller": "ovn_controller",
    "ic": "ovn_ic",
    "northd": "ovn_northd",
    "ovsdb_server": "ovsdb_server",
    "vswitchd": "ovs_vswitchd",
}
_PACKAGES = ("icnbctl", "icsbctl", "nbctl", "ovsdb_client", "sbctl", "vsctl", "vtepctl")
_MESSAGES = "from pyovn.openflow.message import *"
_CODEC = f"{_MESSAGES}; from pyovn.forwards.openflow import"

MODULES = {
    **{f"pyovn.cli.{name}": f"from pyovn.programs.{program} import main{_RUN}" for name, program in _DAEMONS.items()},
    **{f"pyovn.cli.{name}.__main__": f"from pyovn.cli.{name} import main{_RUN}" for name in _PACKAGES},
    "pyovn.cli.appctl": (
        f"from pyovn.programs.ovs_appctl import main; from pyovn.programs.ovn_appctl import main as main_ovn{_RUN}"
    ),
    "pyovn.catalogue.evidence": "from pyovn.catalogue.fault import *; Evidence = Fault; evidence_of = fault_of",
    "pyovn.lab.tutorial": "from pyovn.forwards.tutorial import Played, Step, matches, parse, play",
    "pyovn.logical.actions.neighbours": "from pyovn.logical.actions.neighbors import *",
    "pyovn.openflow.action_parse": (
        f"from pyovn.openflow.text.action_text import parse_actions; {_CODEC} parse_action, split_list"
    ),
    "pyovn.openflow.commands": _MESSAGES,
    "pyovn.openflow.flow_codec": (
        f"{_CODEC} counters_size, decode_counters, encode_counters, encode_flow_mod, encode_stats"
    ),
    "pyovn.openflow.flow_text": (
        "from pyovn.openflow.text.message_text import format_duration;"
        "from pyovn.openflow.messages.flow_stats import format_flow_stats, format_rule"
    ),
    "pyovn.openflow.group_codec": f"{_CODEC} sized_entries",
    "pyovn.openflow.match10": f"{_CODEC} can_encode, decode_match10 as decode, encode_match10 as encode; SIZE = 40",
    "pyovn.openflow.packet_codec": f"{_CODEC} decode_packet_in2, encode_packet_in, encode_packet_in2",
    "pyovn.openflow.port_codec": (
        f"from pyovn.openflow.wire.layout import narrow; {_CODEC} decode_ports, encode_port, encode_ports, wide"
    ),
    "pyovn.openflow.session": f"{_MESSAGES}; from pyovn.openflow.message import Experimenter, Port",
    "pyovn.openflow.statistics": _MESSAGES,
    "pyovn.runtime.blocking": "from pyovn.command_io.blocking import *",
    "pyovn.runtime.lab_sockets": "from pyovn.lab.real.lab_sockets import *",
    "pyovn.runtime.netlink": "from pyovn.runtime.linux.netlink import *",
    "pyovn.ovsdb.declare": "from pyovn.ovsdb.row import *",
}

_INTO_FOLDERS = {
    ("pyovn", "core"): "coverage failure machine management number plain_value printable value",
    ("pyovn.ovsdb", "client"): "copy initial local replica",
    ("pyovn.ovsdb", "data"): "atom batch condition difference members mutation plain schema schema_json text value",
    ("pyovn.ovsdb", "engine"): "database history index insertions integrity lock tabledata transaction",
    ("pyovn.ovsdb", "protocol"): "jsonrpc reconnect traffic undecoded wire",
    (
        "pyovn.ovsdb",
        "serving",
    ): (
        "audience clauses configuration guards monitor rbac remotes request rights served server serverdb "
        "session source"
    ),
    ("pyovn.ovsdb", "storage"): "cluster_file cluster_log database_file log record undo",
    ("pyovn.openflow", "actions"): "field_actions instruction standard_actions",
    ("pyovn.openflow", "text"): (
        "action_text flow_colors flow_dump flow_formats flow_parse flush_text frame_text group_parse match_text "
        "message_text meter_parse table_text tokens value_text wire_text"
    ),
    ("pyovn.openflow", "wire"): "error_numbers fixed_match layout oxm properties",
}
_WITHIN_DIAGNOSTICS = {
    ("reach", "network"): "addresses balancers hosts links ranges",
    ("reach", "database"): "memory rows",
    ("network", "database"): "fetch memory rows",
    ("network", "endpoints"): "groups names routes translations",
    ("clouds", "endpoints"): "problems",
    ("why", "endpoints"): "groups",
    ("reach", "outside"): ("inward leases"),
    ("why", "policy"): (
        "consequences dependencies difference expectations exposure gate gateways leases preview unusual upstream "
        "watched witness"
    ),
    ("why", "checks"): ("contested duplicates health_checks"),
    ("why", "network"): "stages words",
    ("why", "reach"): ("steps"),
}
MOVED = {
    **{
        f"pyovn.diagnostics.{old}.{name}": f"pyovn.diagnostics.{new}.{name}"
        for (old, new), names in _WITHIN_DIAGNOSTICS.items()
        for name in names.split()
    },
    "pyovn.diagnostics.network.endpoints": "pyovn.diagnostics.endpoints.lookup",
    "pyovn.diagnostics.why.endpoints": "pyovn.diagnostics.endpoints.lookup",
    "pyovn.diagnostics.outside.model": "pyovn.diagnostics.network.outside_model",
    "pyovn.diagnostics.doctor.peers": "pyovn.diagnostics.doctor.routing",
    "pyovn.diagnostics.checks.vm_mac": "pyovn.catalogue.ports",
    "pyovn.diagnostics.why.vm_mac": "pyovn.catalogue.ports",
    "pyovn.diagnostics.outside.inner_networks": "pyovn.diagnostics.outside.places",
    "pyovn.diagnostics.reach.network": "pyovn.diagnostics.network.view",
    "pyovn.diagnostics.reach.outside": "pyovn.diagnostics.outside.segments",
    "pyovn.diagnostics.reach.store": "pyovn.diagnostics.database.fetch",
    "pyovn.diagnostics.why.behind_vms": "pyovn.diagnostics.outside.guests",
    "pyovn.diagnostics.why.entry": "pyovn.diagnostics.outside.machines",
    "pyovn.diagnostics.why.inner_networks": "pyovn.diagnostics.outside.places",
    "pyovn.diagnostics.why.next_hops": "pyovn.diagnostics.endpoints.routes",
    **{
        f"{top}.{name}": f"{top}.{folder}.{name}"
        for (top, folder), names in _INTO_FOLDERS.items()
        for name in names.split()
    },
    "pyovn.diagnostics.tools.map.http": "pyovn.diagnostics.tools.web.http",
    "pyovn.diagnostics.tools.map.server": "pyovn.diagnostics.tools.web.server",
    "pyovn.cli.row_changes": "pyovn.diagnostics.model.database.row_changes",
    "pyovn.cli.why.history_undo": "pyovn.diagnostics.tools.history.undo_fix",
    "pyovn.cli.why.remedy": "pyovn.diagnostics.tools.repair.trial",
    "pyovn.cli.why.repair": "pyovn.diagnostics.tools.repair.search",
    "pyovn.cli.why.side_effects": "pyovn.diagnostics.tools.repair.side_effects",
    "pyovn.cli.zone_causes": "pyovn.diagnostics.tools.across_zones.causes",
    "pyovn.cli.zone_problems": "pyovn.cli.why.problems",
    "pyovn.cli.zones": "pyovn.diagnostics.tools.across_zones.network",
    "pyovn.logical.alike": "pyovn.logical.match_cache",
    "pyovn.logical.stand_ins": "pyovn.logical.placeholders",
    "pyovn.openflow.action_bits": "pyovn.openflow.actions.bitmap",
    "pyovn.openflow.action_check": "pyovn.openflow.actions.check",
    "pyovn.openflow.action_codec": "pyovn.openflow.actions.codec",
    "pyovn.openflow.action_registry": "pyovn.openflow.actions.registry",
    "pyovn.openflow.subfield_wire": "pyovn.openflow.wire.subfield",
    "pyovn.ovsdb.agenda": "pyovn.forwards.agenda",
    "pyovn.ovsdb.followed": "pyovn.ovsdb.serving.relay",
    "pyovn.packet.coalesce": "pyovn.packet.gro",
    "pyovn.packet.untold_offload": "pyovn.packet.infer_offload",
    **{
        f"pyovn.programs.subcommands.lab_{name}": f"pyovn.programs.lab.{name}"
        for name in ("client", "copy", "lines", "map", "pages", "prompt", "server", "srcdir", "terminal")
    },
    "pyovn.programs.appctl_complete": "pyovn.command_io.appctl_complete",
    "pyovn.runtime.lab.lab_sockets": "pyovn.lab.real.lab_sockets",
}
"""The new name of each module that has moved. Importing the old name gives the same module object. The new name may
have moved in turn, with its package.
"""
MODULES |= {old: f"import sys, {new} as moved; sys.modules[__name__] = moved" for old, new in MOVED.items()}
MODULES["pyovn.runtime.lab"] = "__path__ = []"

_GROUPS_OF_DIAGNOSTICS = {
    "model": "clouds database endpoints network outside zones",
    "engine": "comparison explain reach trace twin",
    "tools": "doctor history map monitoring observe picture policy probe",
}
_DIAGNOSTICS = ("doctor", "map", "monitoring", "observe", "picture", "reach", "trace", "why")
MOVED_PACKAGES = {
    **{f"pyovn.{name}": f"pyovn.diagnostics.{name}" for name in _DIAGNOSTICS},
    **{
        f"pyovn.diagnostics.{name}": f"pyovn.diagnostics.{group}.{name}"
        for group, names in _GROUPS_OF_DIAGNOSTICS.items()
        for name in names.split()
    },
    "pyovn.diagnostics.checks": "pyovn.diagnostics.engine.undecided",
    "pyovn.diagnostics.why": "pyovn.diagnostics.engine.explain",
    "pyovn.diagnostics.catalogue": "pyovn.catalogue",
    "pyovn.containers": "pyovn.cli.containers",
    "pyovn.edits": "pyovn.query.edits",
    "pyovn.ipsec": "pyovn.vswitch.ipsec",
    "pyovn.kernel_datapath": "pyovn.vswitch.datapath.ebpf.program",
    "pyovn.programs.client": "pyovn.command_io",
    **{f"pyovn.programs.{name}": f"pyovn.{name}" for name in ("manual", "replacement", "services")},
    "pyovn.lab.shell": "pyovn.lab.unix.shell",
    **{f"pyovn.lab.{name}_tools": f"pyovn.lab.unix.{name}" for name in ("net", "system", "text")},
    "pyovn.vswitch.userspace": "pyovn.vswitch.datapath.python",
    "pyovn.vswitchd.ebpf": "pyovn.vswitch.datapath.ebpf",
    "pyovn.vswitchd.openvswitch": "pyovn.vswitch.datapath.module",
    "pyovn.vswitchd": "pyovn.vswitch.host",
}
"""Packages that have moved with all their modules. A subpackage is listed before its parent."""


def _moved_with_package(name: str) -> str | None:
    """The source code that stands in for a module of a moved package, or None if `name` is no such module.

    An old package becomes a stub with an empty `__path__`. If it had the new package's `__path__`, Python would load
    the modules a second time under their old names.
    """
    old = next((old for old in MOVED_PACKAGES if f"{name}.".startswith(f"{old}.")), None)
    if old is None or (spec := util.find_spec(new := MOVED_PACKAGES[old] + name.removeprefix(old))) is None:
        return None
    if spec.submodule_search_locations is not None:
        return f"import {new} as _moved\n__path__ = []\ndef __getattr__(name): return getattr(_moved, name)"
    if name.endswith(".__main__"):
        return f"from {new} import *{_RUN}"
    return f"import sys, {new} as moved; sys.modules[__name__] = moved"


def _source(name: str) -> str | None:
    return MODULES.get(name) or _moved_with_package(name)


class _Loader(InspectLoader):
    def get_source(self, fullname: str) -> str | None:
        return _source(fullname)


def find_spec(name: str) -> ModuleSpec | None:
    """The import spec of a module in these tables, or None for any other module."""
    source = _source(name)
    return ModuleSpec(name, _Loader(), is_package="__path__" in source) if source else None
