"""A switch with many megaflows and steady traffic, and the operations that `turns.py --megaflows` mixes on it."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from ipaddress import ip_address
from random import Random
from threading import Event

from startup import reached

from support.hypervisor.network import OUTSIDE, datagram
from support.tenants import Host

TABLES = 20
"""The number of tables on each path."""
MANY_FLOWS = 20_000
MANY_PORTS = 100
BURST = 10


class BusySwitch:
    """As in OVN, all packets pass a filter in table 0, and then the tables of one network.

    Each source address has its own megaflow.
    """

    def __init__(self, host: Host, random: Random, megaflows: int, paths: int) -> None:
        self._host = host
        self._random = random
        self._megaflows = megaflows
        self._paths = paths
        self._output = "p2"
        self._is_closed = Event()
        self._thread = ThreadPoolExecutor(1)
        host.begin(0, "", ["p1", "p2", "p3"])
        host.vsctl("set", "Open_vSwitch", ".", "other_config:max-idle=3600000")
        self._traffic = self._thread.submit(self._keep_sending, Random(random.random()))

    def close(self) -> None:
        self._is_closed.set()
        self._traffic.result()

    def mix(self, count: int) -> Iterator[Callable[[], None]]:
        """The set-up, `count` operations that each occur about equally often, and the removal of everything."""
        operations = [
            self.add_and_delete_filters, self.change_some_paths, self.change_all_paths, self.let_flows_expire,
            self.dump_flows, self.dump_megaflows, self.show_datapath, self.flush_megaflows, self.flush_flows,
            self.flush_connections, self.add_and_delete_ports, self.flap_links, self.replace_output_port,
            self.change_addresses,
        ]  # fmt: skip
        yield from (self.add_pipeline, self.create_megaflows)
        for number in range(count):
            if not number % len(operations):
                self._random.shuffle(operations)
            yield (operation := operations[number % len(operations)])
            if operation in (self.flush_megaflows, self.flush_flows, self.replace_output_port):
                yield self.create_megaflows
        yield from (self.let_megaflows_expire, self.delete_bridge)

    def _frames(self, numbers: Iterable[int]) -> list[str]:
        sources = ((str(ip_address(1 << 24 | number)), 1 + number % self._paths) for number in numbers)
        return [datagram(OUTSIDE, OUTSIDE, (source, "192.0.2.1"), (1, port)).hex() for source, port in sources]

    def _keep_sending(self, random: Random) -> None:
        with closing(reached(f"unix:{self._host.path}/switch.ctl")) as control:
            while not self._is_closed.wait(0.05):
                control.call(
                    "netdev-dummy/receive", ["p1", *self._frames(random.choices(range(self._megaflows), k=BURST))]
                )

    def _appctl(self, *words: str) -> None:
        self._host.run("ovs-appctl", "-t", self._host.path / "switch.ctl", *words)

    def _ofctl(self, command: str, *words: str) -> None:
        self._host.run("ovs-ofctl", "-O", "OpenFlow15", command, "br-int", *words)

    def _add_flows(self, flows: Iterable[str]) -> None:
        (file := self._host.path / "flows").write_text("\n".join(flows))
        self._ofctl("add-flows", "--bundle", str(file))

    def _exits(self, paths: Iterable[int], port: str) -> Iterator[str]:
        return (f"table={TABLES},metadata={path},actions=output:{port}" for path in paths)

    def _filters(self, options: str) -> Iterator[str]:
        count = self._random.randrange(MANY_FLOWS // 2, MANY_FLOWS)
        return (
            f"{options},priority=9,tcp,nw_src={ip_address('198.18.0.0') + each},tcp_dst=22,actions=drop"
            for each in range(count)
        )

    def add_pipeline(self) -> None:
        paths = range(1, self._paths + 1)
        flows = ["priority=1,ip,actions=move:ip_src->reg1,resubmit(,1)", *self._exits(paths, self._output)]
        for path in paths:
            flows.append(f"table=1,udp,udp_dst={path},actions=load:{path}->metadata,resubmit(,2)")
            flows += (
                f"table={table},metadata={path},actions=load:{table}->reg0,resubmit(,{table + 1})"
                for table in range(2, TABLES)
            )
        self._add_flows(flows)

    def create_megaflows(self) -> None:
        with closing(reached(f"unix:{self._host.path}/switch.ctl")) as control:
            for start in range(0, self._megaflows, BURST):
                control.call(
                    "netdev-dummy/receive", ["p1", *self._frames(range(start, min(start + BURST, self._megaflows)))]
                )

    def add_and_delete_filters(self) -> None:
        self._add_flows(self._filters("cookie=7"))
        self._ofctl("del-flows", "cookie=7/-1")

    def change_some_paths(self) -> None:
        self._add_flows(self._exits(self._random.sample(range(1, self._paths + 1), self._paths // 10 or 1), "p3"))

    def change_all_paths(self) -> None:
        self._output = "p3" if self._output == "p2" else "p2"
        self.add_pipeline()

    def let_flows_expire(self) -> None:
        self._add_flows(self._filters("hard_timeout=1,send_flow_rem"))
        time.sleep(3)
        self._appctl("revalidator/wait")

    def dump_flows(self) -> None:
        self._ofctl("dump-flows")
        self._appctl("bridge/dump-flows", "br-int")

    def dump_megaflows(self) -> None:
        self._appctl("dpctl/dump-flows")

    def show_datapath(self) -> None:
        for command in ("dpctl/show", "upcall/show", "dpif/show", "memory/show", "dpctl/dump-conntrack"):
            self._appctl(command)

    def flush_megaflows(self) -> None:
        self._appctl("revalidator/purge")

    def flush_flows(self) -> None:
        for change in ("set-controller", "del-controller"):
            self._host.vsctl(
                change, "br-int", *([f"unix:{self._host.path}/nobody"] if change == "set-controller" else [])
            )
        self._appctl("revalidator/purge")
        self.add_pipeline()

    def flush_connections(self) -> None:
        self._appctl("dpctl/flush-conntrack")

    def add_and_delete_ports(self) -> None:
        self._host.plug(ports := [f"more{number}" for number in range(MANY_PORTS)])
        self._host.vsctl(*(word for port in ports for word in ("--", "del-port", port)))

    def flap_links(self) -> None:
        for state in ("down", "up") * 3:
            self._appctl("netdev-dummy/set-admin-state", "p3", state)
        self._appctl("revalidator/wait")

    def replace_output_port(self) -> None:
        self._host.vsctl("del-port", self._output)
        self._host.plug([self._output])
        self.add_pipeline()

    def change_addresses(self) -> None:
        self._host.vsctl(
            "set", "Bridge", "br-int", f"other_config:hwaddr=02:00:00:00:00:{self._random.randrange(256):02x}"
        )
        self._appctl("netdev-dummy/ip4addr", "br-int", f"192.0.2.{self._random.randrange(2, 255)}/24")
        self._appctl("fdb/flush")
        self._appctl("revalidator/wait")

    def let_megaflows_expire(self) -> None:
        self._host.vsctl("set", "Open_vSwitch", ".", "other_config:max-idle=500")
        for _ in range(2):
            self._appctl("revalidator/wait")

    def delete_bridge(self) -> None:
        self.close()
        self._host.vsctl("del-br", "br-int")
