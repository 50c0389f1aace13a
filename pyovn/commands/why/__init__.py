"""`pyovn why`: tells whether one VM reaches another, or else names the row that blocks the traffic, and a fix.

This module chooses where the answer is computed. If pyovn's ovn-northd runs on this machine, it is asked first, because
it has all flows in memory. The analysis takes longer to import than ovn-northd takes to answer, so each function here
imports it only when it must. `reach_packages` first makes the libraries importable, which the launcher leaves out.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError, Unreachable
from pyovn.cli.options import Option
from pyovn.commands import databases, questions
from pyovn.commands.databases import NORTHBOUND, SOUTHBOUND
from pyovn.commands.syntax import Syntax
from pyovn.commands.why.early_verdict import EarlyVerdict
from pyovn.commands.why.local_host import LocalHost
from pyovn.commands.why.reply import Reply
from pyovn.core.json_values import text_of
from pyovn.core.paths import is_file
from pyovn.core.role import reach_packages

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.commands.call import Call
    from pyovn.diagnostics.model.network.view import ReadNetwork

USAGE = """\
usage: pyovn why [OPTIONS] SRC DST [TRAFFIC...]
       pyovn why [OPTIONS] VM dhcp|metadata|dns [NAME]
       pyovn why [OPTIONS] --from SRC --to DST [TRAFFIC...]

Compute from the databases whether traffic from SRC reaches DST. Only --probe sends packets.
For two VMs, print the path, or the row that blocks the traffic and a command that fixes it.
For groups, or for several kinds of traffic, print a table of the traffic that passes.

SRC and DST
  vm1, 10.0.0.2       a logical switch port, a name or id of its VM, or an address
  vm1@10.0.0.9        a port with an address of your choice
  address:10.0.0.2    a VIP or NAT address, even if a VM has it too
  shop                the address of a load balancer, if nothing else has its name
  internet            a public address behind a physical network
  web, switch:web     all VMs of a switch
  web, @web           all VMs of a port group
  10.0.0.0/24         all VMs in a subnet
  any                 all VMs and the internet; the default of --from and --to
  any,-web,vm1        a list; `-` excludes an entry

TRAFFIC
  icmp, tcp/443, udp/53,123, tcp/8000-8080, sctp, ip/47, all, all except tcp/22
  The default is ICMP echo for two VMs, and all traffic for groups.
"""
OPTIONS = (
    Option("from", "required", metavar="SRC", help="the senders and the receivers (default: any)"),
    Option("to", "required", metavar="DST", help="the senders and the receivers (default: any)"),
    Option(
        "probe",
        help="on the host of SRC, send the packet and find where it is lost; on another host of the path, wait for it. "
        "It sends icmp, tcp/PORT, DNS and DHCP",
    ),
    Option(
        "capture",
        help="on any host of the path, wait for a packet that you send, and tell how far it and its reply get. "
        "It sends nothing",
    ),
    Option("size", "required", metavar="BYTES", help="ask about IP packets of this size, which must not be fragmented"),
    Option("packets", help="add an example packet for ovn-trace to each line of a table"),
    Option("preview", help="test the fix however long that takes, and also with --pipeline"),
    Option("no-preview", help="do not test the fix on a copy of the databases"),
    Option("pipeline", help="also send the packet through a copy of the hosts' ovn-controller and switch"),
    Option(
        "history",
        "optional",
        metavar="FILE",
        help="find the northbound transaction that broke the connection, in the log of the database's file "
        "(default: that of --nb, or of the local server)",
    ),
    Option("no-history", help="do not look into that log if the rows show no certain fix"),
    Option(
        "backup",
        "required",
        metavar="FILE",
        help="like --history, and compare with this older backup if the log is too short",
    ),
    Option("direct", help="read the databases instead of asking the local ovn-northd"),
    *questions.OPTIONS,
)
NOTES = """\
For several zones, repeat --nb and --sb, or name a directory or an archive.
The exit status is 0 for yes, 1 for no, and 2 for `unknown` or a question that cannot
be answered. A table counts as yes if any traffic passes in both directions.
"""
SYNTAX = Syntax(USAGE, OPTIONS, NOTES, databases.OPTIONS, finds_installation=True)


def completions(call: Call) -> list[str]:
    from pyovn.commands.why.names import endpoints

    return endpoints(call) if len(call.words) < 2 else []


def run(call: Call) -> int:
    options = call.options
    if options.keys() & {"probe", "capture"}:
        call.host.require_examinable(call.argv)
    questions.style_answers(call)

    words = call.words
    if "from" in options or "to" in options:
        words = [options.get("from", "any"), options.get("to", "any"), *words]
    if len(words) < 2:
        raise CommandError("a source and a destination are required, for example: pyovn why vm1 vm2 tcp/443")
    is_bundle = bool(call.databases.bundle)
    if "pipeline" in options and "no-hosts" in options:
        raise CommandError("--pipeline needs the hosts of a southbound database")

    if options.keys() & {"probe", "capture", "size"}:
        return _run_with_probe_or_size(call, words)
    if "history" in options or "backup" in options:
        return _run_with_history(call, words)
    if is_bundle:
        return _run_across_zones(call, words)
    return _run_in_one_zone(call, words)


def _run_with_probe_or_size(call: Call, words: list[str]) -> int:
    reach_packages()
    from pyovn.commands.why import probing

    probing.check_options(call)
    lacks_northbound = False
    if call.options.keys() & {"probe", "capture"}:
        lacks_northbound = probing.use_database_of_host(call)
    host = _in_only_zone(call, "--size")
    return probing.run(call, words, host.interfaces, host.add_faults, lacks_northbound=lacks_northbound)


def _run_with_history(call: Call, words: list[str]) -> int:
    reach_packages()
    from pyovn.commands.why import history

    host = _in_only_zone(call, "--history")
    return history.run(call, words, host.interfaces, host.add_faults)


def _in_only_zone(call: Call, option: str) -> LocalHost:
    """Prepare for an option that works in one zone. This machine's switch says nothing about collected files."""
    if not call.databases.bundle:
        return LocalHost.read(call)
    call.databases.choose_only_zone(option)
    return LocalHost(call, interfaces=[])


def _run_across_zones(call: Call, words: list[str]) -> int:
    reach_packages()
    from pyovn.commands.why.across_zones import reply_across_zones

    with EarlyVerdict(call) as verdict:
        reply = reply_across_zones(call, words, verdict)
    call.out.write(verdict.rest_of(reply.output))
    return reply.status


def _run_in_one_zone(call: Call, words: list[str]) -> int:
    host = LocalHost.read(call)
    may_read_log = "no-preview" not in call.options and "no-history" not in call.options
    with EarlyVerdict(call) as verdict:
        reply = _reply_in_one_zone(call, words, host, verdict)
        output = reply.output
        if reply.may_be_in_log and may_read_log:
            verdict.announce(output)
            output = _output_from_log(call, words, host) or output
    call.out.write(verdict.rest_of(output))
    return reply.status


def _reply_in_one_zone(call: Call, words: list[str], host: LocalHost, verdict: EarlyVerdict) -> Reply:
    """The reply of the local ovn-northd if that is complete, or else one that is computed here."""
    request = _request_for_northd(call, words, host)
    reply = Reply.parse(call.host.ask_northd("pyovn/why", request)) if request else None
    if reply is None:
        return _compute_reply(call, words, host, verdict)

    if not host.interfaces:
        # This machine runs no VMs, and ovn-northd has just shown that the central daemons work.
        host.assume_healthy()
    if host.has_faults():
        # They must be added to the answer, of which ovn-northd returns only the text.
        return _compute_reply(call, words, host, verdict, fallback=reply)
    if reply.is_final:
        return reply

    verdict.announce(reply.output)
    verdict.progress("testing the fix in ovn-northd")
    tested_reply = Reply.parse(call.host.ask_northd("pyovn/test-fix", request, is_long=True))
    return tested_reply or _compute_reply(call, words, host, verdict, fallback=reply)


def _request_for_northd(call: Call, words: list[str], host: LocalHost) -> str:
    """The request that `resident.py` answers in ovn-northd; empty if the question is not for it."""
    if call.options.keys() & {"direct", "pipeline", "outside"}:
        return ""
    remotes = [call.databases.remote(NORTHBOUND), call.databases.remote(SOUTHBOUND)]
    if any(is_file(remote) for remote in remotes):
        return ""

    # ovn-northd has all rows, but only the server knows the hosts' sessions.
    try:
        sessions = [] if "no-hosts" in call.options else [call.databases.open(SOUTHBOUND).sessions()]
    except Unreachable:
        # ovn-northd may have TLS files that this user lacks.
        sessions = []
    return text_of([remotes, words, list(call.options), host.interfaces, *sessions])


def _compute_reply(
    call: Call, words: list[str], host: LocalHost, verdict: EarlyVerdict, *, fallback: Reply | None = None
) -> Reply:
    """Answer from the databases. `fallback` is the reply of ovn-northd, in case the pair has vanished since."""
    reach_packages()
    from pyovn.commands.why.replies import about_groups, about_pair

    def ask(network: ReadNetwork) -> Reply:
        def announce(output: str) -> None:
            # The question may be asked again if the databases differ.
            if not network.differing:
                verdict.announce(output)

        reply = about_pair(
            network,
            words,
            call.options,
            host.interfaces,
            call.databases.copy,
            amend=host.add_faults,
            announce=announce,
            progress=verdict.progress,
        )
        return reply or fallback or about_groups(network, words, call.options)

    return call.databases.settled(call.databases.network(), ask)


def _output_from_log(call: Call, words: list[str], host: LocalHost) -> str:
    reach_packages()
    from pyovn.commands.why.history import from_log

    # The test of the fix may have taken long, so this machine is examined again.
    host = LocalHost(call, host.interfaces)
    return from_log(call, words, host.interfaces, host.add_faults)
