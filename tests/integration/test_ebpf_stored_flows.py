"""The switch takes over a stored sample of eBPF maps that have grown.

The switch of commit c22e74c7 made the sample. It began with 128 slots for flows, and its tables grew while it forwarded
UDP from p1 to p2. Each of `SOURCE_PORTS` has a flow, which also makes it the destination port. The sample has the
entries that are not zero, and is never regenerated.
"""

import gzip
import json
import socket
import struct
from contextlib import ExitStack, closing

import pytest

from pyovn.runtime.linux import bpf
from pyovn.vswitch.datapath.ebpf.kernel import UPCALL_TAP_NAME
from pyovn.vswitch.datapath.ebpf.provider import DEFAULT_SLOTS
from pyovn.vswitch.host.devices import open_tap
from tests.api.stored_samples import DATA
from tests.integration import conversations, traffic
from tests.integration.ebpf_hosts import assert_forwarded
from tests.integration.two_switches import need_fast_path, silent_port, stop_switch
from tests.integration.veths import veths  # noqa: F401

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

SOURCE_PORTS = range(1000, 1150)
DROP = struct.pack("<BBhiB7x", 0xB7, 0, 0, 2, 0x95)


def load_instruction(kernel_map):
    return struct.pack("<BBhi8x", 0x18, 0x11, 0, kernel_map.descriptor)


def leave_in_the_kernel(maps):
    """Imitate the earlier release by an eBPF program that holds the maps, and drops all frames."""
    with ExitStack() as opened:
        code = b""
        for name, stored in maps.items():
            kernel_map = bpf.create_map(bpf.ARRAY, 4, stored["value_size"], stored["length"], name)
            opened.enter_context(open(kernel_map.descriptor))
            for index, value in stored["values"].items():
                kernel_map.put(struct.pack("=I", int(index)), bytes.fromhex(value))
            code += load_instruction(kernel_map)

        upcall_tap = opened.enter_context(closing(open_tap(UPCALL_TAP_NAME)))
        upcall_tap.persist(True)
        program = opened.enter_context(open(bpf.load_program(code + DROP, "ov_7receive")))
        bpf.attach(program.fileno(), socket.if_nametoindex(UPCALL_TAP_NAME))


def test_flows_in_the_grown_maps_of_an_earlier_release_keep_forwarding(veths):  # noqa: F811
    """The new switch has no OpenFlow flow that changes a port, so only the stored flows can do that."""
    need_fast_path(veths)
    silent_port(veths, "p1")
    silent_port(veths, "p2")
    stop_switch(veths, "a", "--cleanup")
    veths.vsctl("a", "--no-wait", "set", "open_vswitch", ".", "other_config:flow-restore-wait=true")

    maps = json.loads(gzip.decompress((DATA / "layout-7-grown.json.gz").read_bytes()))
    # The size of the table of connections depends on the machine's memory. layout-7.json has a sample of its entries.
    maps["ov_7ct_slots"] = {"value_size": 192, "length": DEFAULT_SLOTS, "values": {}}
    with traffic.inside(f"{veths.name}-a"):
        leave_in_the_kernel(maps)
        veths.start_switch("a")
        # This returns once the switch has opened its ports.
        veths.vsctl("a", "set", "bridge", "br0", "other_config:mac-aging-time=60")
        with conversations.raw_socket("p1-peer") as near, conversations.raw_socket("p2-peer") as far:
            assert_forwarded(near, far, SOURCE_PORTS)
