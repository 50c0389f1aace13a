"""Compare pyovn's ovs-vswitchd with upstream's on Linux's openvswitch module, with OVN's flows for a router, ACLs and a
load balancer.

    python bench/module.py [KERNEL]

Without KERNEL, only our daemon's handling of an upcall is measured. With 6.1 or 6.12, each ovs-vswitchd also runs on
that Debian kernel in QEMU, whose clock counts instructions. `PYOVN_REFERENCE` selects an Open vSwitch other than
Debian's, which `make system` unpacks.
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from pyovn.lab import Network, load
from pyovn.packet import slot
from pyovn.packet.flow import TCP, PacketFields
from pyovn.runtime.linux.netlink import attribute
from pyovn.vswitch.datapath.module import key_shapes, keys
from pyovn.vswitch.datapath.module.actions import Encoder, Kernel
from pyovn.vswitch.datapath.module.uapi import Key
from pyovn.vswitch.xlate.translate import translate

ROOT = Path(__file__).resolve().parent.parent
TOPOLOGY = """
hosts: 1
switch:
  web: {subnet: 10.0.1.0/24}
  db: {subnet: 10.0.2.0/24}
router:
  r1: {switches: [web, db]}
vm:
  vm1: {switch: web, address: 10.0.1.11, mac: "02:00:00:00:00:01"}
  vm2: {switch: db, address: 10.0.2.12, mac: "02:00:00:00:00:02"}
  vm3: {switch: db, address: 10.0.2.13, mac: "02:00:00:00:00:03"}
"""
VIP = "10.96.0.1"
ROUNDS = 50


def network() -> Network:
    """A simulated host whose first VM has made a direct and a load-balanced connection."""
    net = load(TOPOLOGY)
    for switch in ("web", "db"):
        net.acl(switch, "ip", "allow-related", direction="from-lport")
        net.acl(switch, "ip", "drop", priority=1000)
        net.acl(switch, "ip4.src == 10.0.1.0/24 && (tcp.dst == 80 || udp.dst == 80)", "allow-related", priority=1001)
    for protocol in ("tcp", "udp"):
        net.nbctl(
            "lb-add", protocol, f"{VIP}:80", "10.0.2.12:80,10.0.2.13:80", protocol, "--", "ls-lb-add", "web", protocol
        )
    for name in ("vm2", "vm3"):
        net.vms[name].serve(80)
    assert all(net.vms["vm1"].request(address, 80) for address in ("10.0.2.12", VIP))
    return net


def kernel_key(flow: PacketFields) -> bytes:
    """The netlink flow key that the kernel module sends in an upcall for a TCP segment."""
    kinds = (
        Key.DP_HASH,
        Key.SKB_MARK,
        Key.CT_STATE,
        Key.CT_ZONE,
        Key.CT_MARK,
        Key.CT_LABELS,
        Key.CT_ORIG_TUPLE_IPV4,
        Key.ETHERNET,
    )
    found = (
        attribute(kind, keys.LAYOUTS[kind].pack(dict(enumerate(flow))))
        for kind in (*kinds, Key.IPV4, Key.TCP, Key.TCP_FLAGS)
    )
    numbers = (attribute(kind, bytes(4)) for kind in (Key.RECIRC_ID, Key.PRIORITY, Key.IN_PORT))
    return b"".join((*numbers, *found, attribute(Key.ETHERTYPE, b"\x08\x00")))


def misses(net: Network) -> list[float]:
    """For each megaflow of the connections, the seconds to parse the kernel's key, translate it, and encode mask and
    actions.
    """
    ofproto = net.nodes["node1"].switch.ofproto
    kernel = Kernel(lambda port: port.number, lambda meter: 1, lambda zone, flow: None, hash_algorithm=0)
    seconds = []
    for old in [megaflow for megaflow in ofproto.changes.every if megaflow.key[slot.NW_PROTO] == TCP]:
        key = kernel_key(old.key)
        began = time.process_time()
        for _ in range(ROUNDS):
            flow = key_shapes.ParsedKey(key, 1).flow
            new = translate(ofproto, old.point, flow)[0]
            Encoder(kernel, flow.copy(), 1).encode(new.actions)
            mask = key_shapes.kernel_mask(key_shapes.shape_of(key, 1), new.mask, not old.point.recirc_id)
            mask.digest(key)
        seconds.append((time.process_time() - began) / ROUNDS)
    return seconds


def in_guest(net: Network, kernel: str) -> int:
    """Run support/guest/traffic.py in QEMU, with the OpenFlow flows and groups of `net`. Returns its exit status."""
    reference = os.environ.get("PYOVN_REFERENCE") or f"{ROOT}/.venv/debian/usr"
    with tempfile.TemporaryDirectory() as folder:
        ofctl = "ovs-ofctl -O OpenFlow15 --no-names"
        Path(folder, "flows").write_text(net.must("node1", f"{ofctl} --no-stats dump-flows br-int"))
        Path(folder, "groups").write_text(net.must("node1", f"{ofctl} dump-groups br-int | grep group_id"))
        ports = [
            net.must("node1", f"ovs-vsctl --bare --columns=ofport find interface external_ids:iface-id={vm}").strip()
            for vm in net.vms
        ]
        subprocess.run([sys.executable, "-m", "compileall", "-q", ROOT / "pyovn"], check=True)
        shared = [
            word
            for each in dict.fromkeys((sys.base_prefix, ROOT, sys.prefix, reference, folder))
            if each != "/usr"
            for word in ("-r", each)
        ]
        command = [sys.executable, ROOT / "bench/support/guest/traffic.py", reference, folder, *ports]
        return subprocess.run(
            [ROOT / "tests/kernels/guest.sh", "-c", *shared, kernel, *command], check=False
        ).returncode


def main() -> int:
    net = network()
    times_ms = [1000 * seconds for seconds in misses(net)]
    summary = f"{statistics.mean(times_ms):.2f} ms on average, {max(times_ms):.2f} ms at most"
    print(
        f"a miss parsed, translated and encoded: {summary}, over the {len(times_ms)} of a direct and a "
        "balanced connection",
        flush=True,
    )
    return in_guest(net, sys.argv[1]) if sys.argv[1:] else 0


if __name__ == "__main__":
    sys.exit(main())
