"""The man pages of the programs: their purpose, options and commands."""

from __future__ import annotations

import importlib
from collections.abc import Iterator, Mapping

from pyovn.cli import detrace, ovn_debug, ovsdb_tool, trace
from pyovn.cli.containers import ovs_docker, plugin
from pyovn.cli.ctl.grammar import global_options
from pyovn.cli.ctl.program import Program as CtlProgram
from pyovn.cli.ctl.usage import GLOBAL_HELP, global_option_help, option_words
from pyovn.cli.getopt import SHORT
from pyovn.cli.ofctl import program as ofctl
from pyovn.cli.options import Option, shown
from pyovn.cli.ovsdb_client.commands import HELP as CLIENT_COMMANDS
from pyovn.daemons.real.program import Program, shared_options
from pyovn.manual import features, management
from pyovn.manual.page import Entry, Example, Heading, Page, Paragraph, Part
from pyovn.programs import (
    ovn_central,
    ovn_controller,
    ovn_controller_vtep,
    ovn_ctl,
    ovn_ic,
    ovn_northd,
    ovs_appctl,
    ovs_ctl,
    ovs_dpctl,
    ovs_monitor_ipsec,
    ovs_pki,
    ovs_tcpdump,
    ovs_vswitchd,
    ovsdb_client,
    ovsdb_server,
)

DAEMONS: Mapping[Program, str] = {
    ovn_northd.PROGRAM: """
        ovn-northd translates the northbound database, ovn-nb(5), into the southbound database, ovn-sb(5). It processes
        each change incrementally. Several instances may run: one is active, and another takes over when it exits.
        `ovn-appctl -t ovn-northd status` shows whether an instance is active. If a database rejects a row on which an
        ACL, port security or a policy depends, the affected switch, router or port drops all packets. If those drop
        flows are rejected too, ovn-northd writes nothing. `inc-engine/recompute` retries at once.
    """,
    ovn_central.PROGRAM: """
        ovn-central runs a whole central node in one process. It creates or opens both database files, serves them like
        two instances of ovsdb-server(1), and does the work of ovn-northd(8). `ovn-appctl -t ovn-central` takes the
        commands of ovsdb-server(1) and ovn-northd(8).
    """,
    ovn_controller.PROGRAM: """
        ovn-controller runs on every host. It binds each logical port to the interface that names it in
        `external_ids:iface-id`, and creates tunnels to other hosts. It translates logical flows into OpenFlow flows
        for the integration bridge, and answers ARP, ND, DHCP and DNS requests. Its settings are in
        `Open_vSwitch.external_ids`, see ovs-vswitchd.conf.db(5); it needs at least `ovn-remote`, `ovn-encap-type` and
        `ovn-encap-ip`.
    """,
    ovn_ic.PROGRAM: """
        One ovn-ic runs in each availability zone. The instances create transit switches and routers and exchange
        routes, through the databases ovn-ic-nb(5) and ovn-ic-sb(5).
    """,
    ovn_controller_vtep.PROGRAM: """
        ovn-controller-vtep connects the logical switches of a hardware VTEP, see vtep(5), to logical networks. A port
        of type `vtep` names the physical switch and the VTEP's logical switch in its `options`. `ovn-appctl -t
        ovn-controller-vtep exit` removes the rows that the daemon has written.
    """,
    ovs_vswitchd.program(): """
        ovs-vswitchd applies the configuration in ovs-vswitchd.conf.db(5), and forwards packets by the OpenFlow flows.
        Where possible, the openvswitch kernel module or an eBPF program forwards packets by cached flows, even while
        the daemon restarts. `ovs-appctl dpif/show-provider` shows the datapath in use. `ovs-appctl exit --cleanup`
        removes it and its devices. Bridge names cannot have a slash. Controllers' Unix sockets must be in the run
        directory, and `punix:` ones must be named `BRIDGE.*`, unless the switch runs with `--no-self-confinement`. The
        switch lowers `flow-limit` while it cannot read all counters in five seconds; `upcall/show` prints the limit.
        Beyond 223 masks on a port, eBPF caches whole addresses instead of prefixes. On the kernel module, packets that
        the host sends through an internal port keep the `ct_state` that its firewall gave them, so flows can see a
        packet as tracked before any `ct` action. `ct_clear` removes that state.
    """,
    ovs_monitor_ipsec.PROGRAM: """
        ovs-monitor-ipsec loads a connection into strongSwan for each tunnel of the host that has `options:psk`,
        `remote_cert` or `remote_name`. `ovs-appctl -t ovs-monitor-ipsec tunnels/show` prints their state. `exit`
        removes the connections, so that pyovn's switch blocks the tunnels. `exit --no-cleanup` keeps them.
    """,
    ovsdb_server.PROGRAM: """
        ovsdb-server serves databases, by default `conf.db`, with the protocol of RFC 7047. `ovsdb-tool create` creates
        a database file. The server can be a relay or a backup of another server or of a cluster, but it cannot be a
        member of a cluster. A replay of a run (`--record`, `--replay`) needs a copy of the databases from before the
        recording, and the same version of pyovn.
    """,
}
"""The description of each daemon."""

CTL = ("nbctl", "sbctl", "icnbctl", "icsbctl", "vsctl", "vtepctl")
"""The packages of programs that edit a database."""

_RESTARTS = (
    Heading("RESTARTS"),
    Paragraph("""If `ovs-ctl` is killed during a restart, `ovs-ctl start` completes the restore. Refused flows are kept
        in `saved-flows.failed` in the run directory."""),
    Paragraph("""To hand the flows to another switch, run `ovs-ctl save-flows DIRECTORY`, then `sh DIRECTORY/restore
        wait` before it starts, and `sh DIRECTORY/restore` afterwards."""),
    Paragraph("""`ovs-ctl hand-over` makes a gateway leave its routers to a standby, as during a restart.
        `ovn-appctl -t ovn-controller gateway-hand-over 0` ends that state, or `ovs-appctl bfd/standby 0` if the gateway
        could not be drained."""),
)


def pages() -> Iterator[Page]:
    """One page for each program."""
    for program, text in DAEMONS.items():
        yield _daemon(program, text)
    for package in CTL:
        yield _ctl(importlib.import_module(f"pyovn.cli.{package}").PROGRAM)
    yield _tool()
    yield _client()
    yield from _appctl()
    yield _trace()
    yield _ofctl()
    yield Page(
        "ovn-ctl", 8, "starts, stops and watches the daemons of a central node or host", (Example(ovn_ctl.HELP),)
    )
    yield Page("ovn-cni", 8, "attaches containers to logical switches", (Example(plugin.USAGE), *features.CNI))
    yield Page("ovs-docker", 8, "connects running containers to bridges", (Example(ovs_docker.USAGE),))
    yield Page("ovs-dpctl", 8, "shows and changes the datapath", (Example(ovs_dpctl.USAGE),))
    yield Page("ovs-tcpdump", 8, "shows the packets of a switch port", (Example(ovs_tcpdump.USAGE),))
    yield Page("ovs-pki", 8, "makes keys and certificates for TLS", (Example(ovs_pki.HELP),))
    yield Page("ovn-detrace", 1, "explains the cookies of ofproto/trace", (Example(detrace.USAGE),))
    yield Page("ovn-debug", 8, "translates names of stages and uuids", (Example(ovn_debug.USAGE),))
    yield Page("ovs-ctl", 8, "starts, stops and watches the switch of a host", (Example(ovs_ctl.HELP), *_RESTARTS))


def _opening(synopsis: str, text: str) -> list[Part]:
    """The SYNOPSIS and DESCRIPTION sections of a program's page."""
    return [Heading("SYNOPSIS"), Example(synopsis), Heading("DESCRIPTION"), Paragraph(text)]


def _entries(options: tuple[Option, ...]) -> Iterator[Entry]:
    return (Entry(shown(option), _sentence(option.help)) for option in options)


def _sentence(text: str) -> str:
    return f"{text[:1].upper()}{text[1:]}." if text else ""


def _daemon(program: Program, text: str) -> Page:
    parts = [
        *_opening(f"{program.name} [OPTIONS] {program.operands}".rstrip(), text),
        Heading("OPTIONS"),
        *_entries(program.options),
    ]
    for title, group in shared_options(program).items():
        if group:
            parts += [Heading(title, 2), *_entries(group)]
    target = f"`{'ovn' if program.name.startswith('ovn') else 'ovs'}-appctl -t {program.name} COMMAND`"
    control = (
        f"Run these with {target}, see ovs-appctl(8). pyovn-compatibility(7) lists the commands that are refused or "
        "have no effect."
    )
    parts += [Heading("MANAGEMENT COMMANDS"), Paragraph(control)]
    for title, commands in management.sections(program.name).items():
        parts += [Heading(title, 2), *(Entry(usage, text) for usage, text in commands.items())]
    return Page(program.name, 1 if program.name == "ovsdb-server" else 8, program.summary, tuple(parts))


def _ctl(program: CtlProgram) -> Page:
    text = f"""{program.name} reads and changes the database {program.database}. Commands joined by `--` run as one
        atomic transaction. In bash, Tab completes commands, options, tables, columns, keys and names."""
    parts = [
        *_opening(f"{program.name} [OPTIONS] -- [COMMAND-OPTIONS] COMMAND [ARG...] [-- ...]", text),
        Heading("COMMANDS"),
    ]
    heading = ""
    for family in program.all_families():
        if family.title != heading:
            heading = family.title
            parts.append(Heading(heading, 2))
        for command in family.commands.values():
            parts.append(
                Entry(f"{command.name} {command.usage}".rstrip(), command.help, " ".join(option_words(command)))
            )
    parts.append(Heading("OPTIONS"))
    letters = {name: letter for letter, name in SHORT.items()}
    for name, takes in global_options(program).items():
        if name in GLOBAL_HELP:
            short = f"-{letters[name]}, " if name in letters else ""
            meaning = _sentence(global_option_help(program, name))
            parts.append(Entry(f"{short}--{name}{'=ARG' if takes else ''}", meaning))
    return Page(program.name, 8, program.title, tuple(parts))


def _tool() -> Page:
    text = (
        "ovsdb-tool creates, converts and reads database files that no server has open. "
        "DB and SCHEMA default to the host's database."
    )
    entries = (
        Entry(f"{name} {command.usage}".rstrip(), _sentence(command.help))
        for name, command in ovsdb_tool.COMMANDS.items()
    )
    parts = (*_opening("ovsdb-tool [OPTIONS] COMMAND [ARG...]", text), Heading("COMMANDS"), *entries)
    return Page("ovsdb-tool", 1, "makes, converts and shows database files", parts)


def _client() -> Page:
    text = """ovsdb-client sends requests to a server, using the protocol of RFC 7047. SERVER is a remote such as
        `unix:FILE` or `tcp:IP:PORT`. The default is the host's own database."""
    opening = _opening("ovsdb-client [OPTIONS] COMMAND [SERVER] [DATABASE] [ARG...]", text)
    commands = (Entry(f"{name} {takes}".rstrip(), _sentence(text)) for name, (takes, text) in CLIENT_COMMANDS.items())
    parts = (*opening, Heading("COMMANDS"), *commands, Heading("OPTIONS"), *_entries(ovsdb_client.OPTIONS))
    return Page("ovsdb-client", 1, "queries a database server", parts)


def _appctl() -> Iterator[Page]:
    for name, what in (("ovs-appctl", "an Open vSwitch"), ("ovn-appctl", "an OVN")):
        usage = ovs_appctl.USAGE.format(name=name, what=what.partition(" ")[2])
        parts = _opening(
            usage, "`list-commands` lists the commands of a daemon, and the daemon's man page describes them."
        )
        yield Page(name, 8, f"sends a command to {what} daemon", tuple(parts))


def _trace() -> Page:
    text = """ovn-trace traces one packet through the logical flows of ovn-sb(5), without sending it. MICROFLOW
        describes the packet in the language of ovn-logical-flows(7)."""
    example = (
        'ovn-trace --summary sw0 \'inport == "vm1" && eth.src == 02:00:00:00:00:01 && ip4.dst == 10.0.0.2 '
        "&& tcp.dst == 80'"
    )
    usage = trace.USAGE.format(bridge="the integration bridge", default="the southbound database")
    parts = (*_opening(usage, text), Heading("EXAMPLE"), Example(example))
    return Page("ovn-trace", 8, "traces a packet through the logical network", parts)


def _ofctl() -> Page:
    text = """ovs-ofctl shows and changes the flows of an OpenFlow switch. SWITCH is a bridge on this host, or a remote
        such as `unix:FILE` or `tcp:IP:PORT`. Flows are written as they are printed. A file of flows with a wrong line
        changes nothing."""
    example = "ovs-ofctl add-flow br0 'priority=10,tcp,tp_dst=80 actions=output:2'"
    commands = (Entry(usage, _sentence(text)) for usage, text in map(ofctl.usage_of, ofctl.COMMANDS))
    options = (Entry(usage, _sentence(text)) for usage, text in ofctl.option_help())
    opening = _opening("ovs-ofctl [OPTIONS] COMMAND [ARG...]", text)
    parts = (
        *opening,
        Heading("EXAMPLE"),
        Example(example),
        Heading("COMMANDS"),
        *dict.fromkeys(commands),
        Heading("OPTIONS"),
        *options,
    )
    return Page("ovs-ofctl", 8, "shows and changes OpenFlow flows", parts)
