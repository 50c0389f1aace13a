"""The longest turn of an agent's loop on a large host, beside the reference's in the same run where `PYOVN_REFERENCE` names it.

    python bench/agent_turns.py [--of AGENT] [PORTS [TUNNELS [FLOWS]]]

The host has so many VMs on switches of 50, and so many tunnels; ACLs on a set of 5,000 addresses then add so many flows. A turn is the
agent's processor time between its replies to two management commands that follow each other. The switch has dummy devices, and is the
reference's if there is one.
"""

from __future__ import annotations

import argparse
import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory

from cloud import rest
from host import OURS, await_file
from reference import transact
from startup import reached
from tenants import Central, Host, addresses

from pyovn.ovsdb.operation import Insert, Named
from pyovn.ovsdb.wire import operation_to_json
from pyovn.schemas import sb

SET = 5000
ON_A_SWITCH = 50


def longest_turn(host: Host, work: Callable[[], None]) -> tuple[float, float]:
    """During some work: the agent's longest turn and all its processor time, in seconds."""
    await_file(host.path / "agent.ctl")
    control, worker = reached(f"unix:{host.path}/agent.ctl"), threading.Thread(target=work)
    worker.start()
    used = [host.cpu_s("agent")]
    while worker.is_alive():
        control.call("version", [])
        used.append(host.cpu_s("agent"))
        # Asking a busy agent costs nothing.
        time.sleep(0.02 if used[-1] - used[-2] < 0.005 else 0)
    return max(after - before for before, after in pairwise(used)), used[-1] - used[0]


def describe(central: Central, ports: int, tunnels: int) -> list[str]:
    """The network and the other hosts; returns the names of the ports."""
    places = [divmod(number, ON_A_SWITCH) for number in range(ports)]
    words = [word for switch in sorted({switch for switch, _ in places}) for word in ("--", "ls-add", f"s{switch}")]
    for switch, number in places:
        name, own = f"p{switch}-{number}", addresses(switch, number)
        words += ["--", "lsp-add", f"s{switch}", name, "--", "lsp-set-addresses", name, own, "--", "lsp-set-port-security", name, own]
    members = ",".join(f"172.{16 + number // 250}.{number % 250}.7" for number in range(SET))
    central.nbctl(*words, "--", "create", "Address_Set", "name=many", f"addresses={members}")
    central.compile()
    for number in range(tunnels):
        encap = Insert(sb.Encap, {"type": "geneve", "ip": f"198.18.{number >> 8}.{number & 255}", "chassis_name": f"far{number}"}, "e")
        chassis = Insert(sb.Chassis, {"name": f"far{number}", "encaps": (Named("e"),)})
        transact(central.sb, sb.SCHEMA, [operation_to_json(encap), operation_to_json(chassis)])
    return [f"p{switch}-{number}" for switch, number in places]


def measured(agent: Path, switch: Path, asked: argparse.Namespace) -> Iterator[tuple[str, tuple[float, float]]]:
    """The figures of one agent."""
    with TemporaryDirectory(prefix="turns") as work, ExitStack() as nodes:
        central = nodes.enter_context(closing(Central(Path(work, "central"), OURS)))
        host = nodes.enter_context(closing(Host(Path(work, "host"), switch)))
        central.begin()
        ports = describe(central, asked.ports, asked.tunnels)
        host.begin(0, central.remote("sb"), ports)

        def settle(*words: str) -> None:
            central.nbctl("--wait=hv", *words, "--", "sync")
            rest(lambda: host.cpu_s("switch"))

        def start() -> None:
            host.programs = agent
            host.daemon("agent", "ovn-controller", host.remote("db"))
            host.programs = switch

        start()
        yield "first start", longest_turn(host, lambda: (host.await_installed(ports[-1]), settle())[1])
        # An ACL that allows has two flows for each address.
        acls = [f"-- acl-add s0 to-lport {n} ip4.src==$many&&tcp.dst=={n} allow-related" for n in range(1, asked.flows // SET // 2 + 1)]
        yield f"{asked.flows} more flows", longest_turn(host, lambda: settle(*" ".join(acls).split()))
        host.running["agent"].kill()
        host.stop("agent")
        (host.path / "agent.ctl").unlink()
        start()
        yield "restart", longest_turn(host, settle)
        yield f"{asked.flows} flows less", longest_turn(host, lambda: settle("acl-del", "s0"))


def main() -> None:
    """Measure each agent, and print."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--of", default="", metavar="AGENT")
    for name, default in (("ports", 1000), ("tunnels", 1000), ("flows", 200_000)):
        parser.add_argument(name, type=int, nargs="?", default=default)
    asked = parser.parse_args()
    agents = {"ours": OURS} | ({"reference": Path(os.environ["PYOVN_REFERENCE"])} if "PYOVN_REFERENCE" in os.environ else {})
    for name in (name for name in agents if asked.of in name):
        for what, (turn_s, all_s) in measured(agents[name], agents.get("reference", OURS), asked):
            print(f"{name:10} {what:20} longest turn {1e3 * turn_s:6.0f} ms, of {all_s:.1f} s", flush=True)


if __name__ == "__main__":
    main()
