"""`pyovn why`: tells whether one VM reaches another and, if not, names the row that blocks the traffic and a command
that fixes it. For groups of VMs, it prints a table of the traffic that passes.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError, ServerError, Unreachable
from pyovn.cli.packages import reach_packages
from pyovn.cli.why.early_verdict import EarlyVerdict
from pyovn.cli.why.invocation import NORTHBOUND, OPTIONS_HELP, SOUTHBOUND, YES, HostAccess, QuestionRun, is_file
from pyovn.core.json_values import text_of, value_at
from pyovn.core.number import whole_number

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from pyovn.cli.client import Connect, Writer
    from pyovn.diagnostics.explain.result import Answer
    from pyovn.diagnostics.network.view import ReadNetwork

USAGE = f"""\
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

OPTIONS
  --probe             on the host of SRC, send the packet and find where it is lost; on another
                      host of the path, wait for it. It sends icmp, tcp/PORT, DNS and DHCP
  --size=BYTES        ask about IP packets of this size, which must not be fragmented
  --packets           add an example packet for ovn-trace to each line of a table
  --preview           test the fix however long that takes, and also with --pipeline
  --no-preview        do not test the fix on a copy of the databases
  --pipeline          also send the packet through a copy of the hosts' ovn-controller and switch
  --history[=FILE]    find the northbound transaction that broke the connection, in the log
                      of the database's file (default: that of --nb, or of the local server)
  --no-history        do not look into that log if the rows show no certain fix
  --backup=FILE       like --history, and compare with this older backup if the log is too short
  --direct            read the databases instead of asking the local ovn-northd
{OPTIONS_HELP}

The exit status is 0 for yes, 1 for no, and 2 for `unknown` or a question that cannot
be answered. A table counts as yes if any traffic passes in both directions.
"""

INTERFACE = ("name", "external_ids", "error", "mtu", "options", "status", "bfd_status")


def run(
    argv: Sequence[str],
    env: Mapping[str, str],
    *,
    out: Writer,
    err: Writer,
    connect: Connect,
    host: HostAccess | None = None,
) -> int:
    """The whole command; returns the exit status."""
    options = "from= to= packets pipeline direct preview no-preview no-history history? backup= probe size="
    return QuestionRun(env, out, err, connect, host).run("pyovn why", options, argv, _why)


def _why(call: QuestionRun) -> int:
    options = call.options
    words = call.words
    if "help" in options:
        call.out.write(USAGE)
        return YES
    if "from" in options or "to" in options:
        words = [options.get("from", "any"), options.get("to", "any"), *words]
    if len(words) < 2:
        raise CommandError("a source and a destination are required, for example: pyovn why vm1 vm2 tcp/443")
    if "pipeline" in options and "no-hosts" in options:
        raise CommandError("--pipeline needs the hosts of a southbound database")
    if options.keys() & {"probe", "size"}:
        return _one_packet(call, words)
    if call.bundle and options.keys() & {"history", "backup"}:
        call.choose_only_zone("--history")
        return _history(call, words, [])
    if call.bundle:
        return _across_zones(call, words)
    interfaces = [] if "no-hosts" in options else _interfaces(call)
    return (_history if options.keys() & {"history", "backup"} else _in_one_zone)(call, words, interfaces)


def _in_one_zone(call: QuestionRun, words: list[str], interfaces: list[dict[str, object]]) -> int:
    with EarlyVerdict(call) as verdict:
        status, output = _reply_in_one_zone(call, words, interfaces, verdict)
    call.out.write(verdict.rest_of(output))
    return status


def _reply_in_one_zone(
    call: QuestionRun, words: list[str], interfaces: list[dict[str, object]], verdict: EarlyVerdict
) -> tuple[int, str]:
    options = call.options
    request = "" if options.keys() & {"direct", "pipeline", "outside"} else _request(call, words, interfaces)
    reply = request and call.host.ask_compiler(request)
    result = value_at(reply)[0] if reply else None
    # Use ovn-northd's answer if there is one. Compute the answer here if there is none, or if `pyovn doctor` finds
    # faults on this host that must be added to it.
    amend = _local_faults(call, as_host=True) if result and interfaces else None
    is_untested = result is not None and result[2:] == [False]
    if result and is_untested and not amend:
        verdict.announce(result[1])
        verdict.progress("testing the fix in ovn-northd")
        if reply := call.host.have_fix_tested(request):
            result = value_at(reply)[0]
            is_untested = False
    if result is None or is_untested or amend:
        reach_packages()
        from functools import cache

        from pyovn.cli.why.replies import about_groups, about_pair

        faults = cache(lambda: amend if result else _local_faults(call, as_host=bool(interfaces)))

        def add_local_faults(found: Answer) -> Answer:
            add = faults()
            return add(found) if add else found

        def ask(network: ReadNetwork) -> Sequence[Any]:
            def announce(output: str) -> None:
                # The question may be asked again if the databases differ.
                if not network.differing:
                    verdict.announce(output)

            pair = about_pair(
                network,
                words,
                options,
                interfaces,
                call.copy,
                amend=add_local_faults,
                announce=announce,
                progress=verdict.progress,
            )
            return pair or result or about_groups(network, words, options)

        result = call.settled(call.network(), ask)
    status = int(result[0])
    output = result[1]
    if list(result[3:]) == [True] and not options.keys() & {"no-preview", "no-history"}:
        verdict.announce(output)
        output = _from_log(call, words, interfaces) or output
    return status, output


def _from_log(call: QuestionRun, words: list[str], interfaces: list[dict[str, object]]) -> str:
    reach_packages()
    from pyovn.cli.why.history import from_log

    return from_log(call, words, interfaces, _adding_local_faults(call, interfaces))


def _one_packet(call: QuestionRun, words: list[str]) -> int:
    reach_packages()

    from pyovn.cli.why import probing

    probing.check_options(call)
    lacks_northbound = "probe" in call.options and probing.use_database_of_host(call)
    interfaces = [] if "no-hosts" in call.options else _interfaces(call)
    return probing.run(
        call, words, interfaces, _adding_local_faults(call, interfaces), lacks_northbound=lacks_northbound
    )


def _across_zones(call: QuestionRun, words: list[str]) -> int:
    reach_packages()
    from pyovn.cli.why.across_zones import reply_across_zones

    with EarlyVerdict(call) as verdict:
        status, output = reply_across_zones(call, words, verdict)
    call.out.write(verdict.rest_of(output))
    return status


def _history(call: QuestionRun, words: list[str], interfaces: list[dict[str, object]]) -> int:
    reach_packages()
    from pyovn.cli.why import history

    return history.run(call, words, interfaces, _adding_local_faults(call, interfaces))


def _adding_local_faults(call: QuestionRun, interfaces: list[dict[str, object]]) -> Callable[[Answer], Answer]:
    """A function that adds this machine's faults to an answer. It examines the machine at its first use."""
    from functools import cache

    faults = cache(lambda: _local_faults(call, as_host=bool(interfaces)))

    def add_local_faults(found: Answer) -> Answer:
        add = faults()
        return add(found) if add else found

    return add_local_faults


def _request(call: QuestionRun, words: list[str], interfaces: list[dict[str, object]]) -> str:
    """The request to the local ovn-northd; empty for files. It has all rows, but only the server knows the hosts'
    sessions.
    """
    remotes = [call.remote(NORTHBOUND), call.remote(SOUTHBOUND)]
    if any(map(is_file, remotes)):
        return ""
    try:
        sessions = [] if "no-hosts" in call.options else [call.open(SOUTHBOUND).sessions()]
    except Unreachable:
        # ovn-northd may have TLS files that this user lacks.
        sessions = []
    return text_of([remotes, words, list(call.options), interfaces, *sessions])


def _local_faults(call: QuestionRun, *, as_host: bool) -> Callable[[Answer], Answer] | None:
    """A function that adds this machine's faults to an answer; None if `pyovn doctor` finds none."""
    system = None if "no-hosts" in call.options else call.host.system()
    if system is None:
        return None
    from pyovn.diagnostics.doctor.node import Node
    from pyovn.diagnostics.doctor.path import local_faults, with_faults

    node = Node(
        system,
        {**call.env, "OVN_NB_DB": call.remote(NORTHBOUND)},
        {**call.options, "nb": "", "sb": call.remote(SOUTHBOUND)},
    )
    try:
        faults = list(local_faults(node, as_host=as_host))
    finally:
        system.close()
    return (lambda found: with_faults(found, faults)) if faults else None


def _interfaces(call: QuestionRun) -> list[dict[str, object]]:
    """The Interface rows of this host's Open_vSwitch database; empty if it is unreachable. A tunnel interface is given
    the MTU of its egress device.
    """
    from pyovn.cli.vsctl import default_remote

    if call.host.is_hung(default_remote(call.env)):
        call.err.write(
            "pyovn why: the database of this host's switch does not answer, so the host is not examined; "
            "run pyovn doctor\n"
        )
        return []
    try:
        (rows,) = call.open("Open_vSwitch", default_remote(call.env)).fetch("Interface", [[]], INTERFACE)
    except (Unreachable, ServerError):
        return []
    for row in (row for row in rows if "remote_ip" in row["options"]):
        device = row["status"].get("tunnel_egress_iface", "")
        try:
            row["mtu"] = (
                whole_number(call.host.read(f"/sys/class/net/{device}/mtu").strip())
                if device and "/" not in device
                else 0
            )
        except CommandError:
            row["mtu"] = 0
    return rows
