"""The part `relays` of `fleet.py`: upstream's Raft cluster behind two relays, while the leader and then a relay are
killed.

The relays come from the implementation that is measured. Hosts write MAC bindings all the time, and each acknowledged
one must survive.
"""

from __future__ import annotations

import argparse
import json
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from pyovn.command_io.blocking import CallError
from pyovn.schemas import sb
from support import fleet_network as network
from support.fleet_site import ROLE, Site, free_port, select, wait_until
from support.raft import Cluster
from support.reference import transact
from support.tenants import Figures, Node

RELAYS = ("relay0", "relay1")
WRITE_S = 0.1


def start_relays(site: Site, sources: str) -> Node:
    front = site.node("front", site.programs)
    site.remotes = []
    for name in RELAYS:
        port = free_port()
        remotes = {f"p{front.remote(name)}": {}, f"pssl:{port}:127.0.0.1": {"role": ROLE}}
        databases = {sb.SCHEMA: {"service-model": "relay", "source": {sources: {}}}}
        (front.path / f"{name}.json").write_text(json.dumps({"remotes": remotes, "databases": databases}))
        front.daemon(
            name, "ovsdb-server", f"--config-file={front.path}/{name}.json", *site.certificates.options("central")
        )
        front.run("ovsdb-client", "-vconsole:off", "wait", front.remote(name), sb.SCHEMA, "connected")
        site.remotes.append(f"ssl:127.0.0.1:{port}")
    return front


class Writer:
    """Writes MAC bindings through a relay, and keeps the addresses of those that were acknowledged."""

    def __init__(self, front: Node, name: str, datapath: object) -> None:
        self.acknowledged: list[str] = []
        self.is_over = threading.Event()
        self.thread = threading.Thread(target=self._write, args=(front, name, datapath), daemon=True)
        self.thread.start()

    def _write(self, front: Node, name: str, datapath: object) -> None:
        client = front.client(name)
        number = 0
        while not self.is_over.wait(WRITE_S):
            number += 1
            ip = network.address("172.18", number)
            row = network.insert(
                "MAC_Binding", "row", logical_port="lrp-gw-N0", ip=ip, mac=network.mac(8, number), datapath=datapath
            )
            with suppress(CallError, AssertionError):
                transact(client, sb.SCHEMA, [row])
                self.acknowledged.append(ip)


def after_fault(site: Site, title: str, front: Node, fault: Callable[[], None]) -> Figures:
    """Cause a fault and change the northbound.

    The time ends when the last relay has the change, and all hosts are up to date.
    """
    start = time.monotonic()
    counts = site.crowd.counts.copy()
    with site.probed(front, RELAYS[-1]):
        fault()
        count = site.central.count_up([])
        assert wait_until(lambda: select(site.central, "SB_Global", "nb_cfg")[0]["nb_cfg"] >= count)
        time.sleep(0.5)
        assert wait_until(lambda: not site.crowd.behind)
    counts = site.crowd.counts - counts
    yield f"{title}: elapsed until all hosts have a change, s", time.monotonic() - start
    yield f"{title}: hosts that resumed", counts["resumed"]
    yield f"{title}: hosts that downloaded again", counts["downloaded"]
    yield f"{title}: the relay's longest silence, s", site.longest_silence_s


def behind_relays(site: Site, asked: argparse.Namespace) -> Figures:
    site.new_crowd()
    site.central.stop("northd")
    site.server.stop("sb")
    cluster = Cluster(site, "sb", sb.SCHEMA, site.server.path / "sb.db", "127.0.2")
    sources = ",".join(map(cluster.node.remote, cluster.addresses))
    site.central.compile(sources)
    front = start_relays(site, sources)
    site.central.sb = front.client(RELAYS[-1])
    for host in site.hosts:
        host.point_to(",".join(site.remotes))
    clients = [site.client(number) for number in site.light_hosts(asked.real, asked.clients)]
    start = time.monotonic()
    before = front.cpu_s(*RELAYS)
    site.new_crowd(clients)
    assert wait_until(lambda: not site.crowd.behind)
    yield "all hosts connect to the relays: elapsed, s", time.monotonic() - start
    yield "all hosts connect to the relays: CPU, s", front.cpu_s(*RELAYS) - before
    datapaths = select(site.central, "Datapath_Binding", "_uuid", "external_ids")
    router = next(row["_uuid"] for row in datapaths if ["name", "router-N0"] in row["external_ids"][1])
    writer = Writer(front, RELAYS[-1], router)
    assert wait_until(lambda: len(writer.acknowledged) > 20)

    def kill(node: Node, name: str) -> None:
        node.running[name].kill()
        node.stop(name)

    yield from after_fault(site, "the leader is killed", front, lambda: kill(cluster.node, cluster.leader()))
    yield from after_fault(site, "a relay is killed", front, lambda: kill(front, RELAYS[0]))
    writer.is_over.set()
    writer.thread.join()
    site.central.sb = cluster.node.client(cluster.leader())
    stored = {row["ip"] for row in select(site.central, "MAC_Binding", "ip")}
    yield "acknowledged writes", len(writer.acknowledged)
    yield "acknowledged writes that were lost", len(set(writer.acknowledged) - stored)
