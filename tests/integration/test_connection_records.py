"""The Python, eBPF and Linux connection tables read and write records by the same rules."""

import subprocess
import sys
import time
from random import Random

import pytest

from pyovn.controller.copying.table import Write
from pyovn.controller.kernel.conntrack_table import KernelTable
from pyovn.packet import connection_record
from pyovn.packet.connection_record import Change, Ends, Fields
from pyovn.packet.flow import TCP, UDP
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.vswitch.datapath.ebpf.connections import KernelConnections
from pyovn.vswitch.datapath.ebpf.kernel import Kernel
from tests.integration.needs import need
from tests.vswitch.board import make_board
from tests.waiting import eventually

pytestmark = pytest.mark.integration

LONG_S = 900


class InSwitch:
    def __init__(self, connections):
        self.connections = connections
        self._records = connections.records

    def write(self, change, records, timeout_s=LONG_S):
        """Returns the refused records."""
        refused = []
        for record in records:
            now = time.monotonic()
            if change is Change.REMOVE:
                self._records.remove(record, now)
            elif not self._records.renew(record, timeout_s, now) and change is Change.ADD:
                refused += [] if self._records.add(record, timeout_s, now) else [record]
        return refused

    def lasting(self, *zones):
        found = []
        position = 0
        while True:
            page = self._records.lasting({zone.to_bytes(2) for zone in zones}, position, time.monotonic())
            found += page.records
            position = page.position
            if not position:
                return sorted(found)


class InLinux:
    def __init__(self):
        self.table = KernelTable()

    def write(self, change, records, timeout_s=LONG_S):
        self.table.write(Write(change, records, timeout_s))
        return self.table.turn()[0]

    def lasting(self, *zones):
        found = []
        while True:
            self.table.scan(zones)
            _, part = self.table.turn()
            found += part.records
            if part.is_last:
                return sorted(found)


@pytest.fixture
def python():
    return InSwitch(make_board().switch.userspace.connections)


@pytest.fixture
def ebpf(own_namespace):
    try:
        kernel = Kernel(1 << 16, 1 << 10)
    except (OSError, NetdevError) as error:
        if "not permitted" not in str(error) and "not implemented" not in str(error):
            raise
        pytest.skip(str(error))
    yield InSwitch(KernelConnections(kernel))
    kernel.close(is_final=True)


@pytest.fixture
def linux(own_namespace):
    need("nft")
    # Connections get room for labels only while something uses them, as the kernel module always does.
    rules = "add table inet t; add chain inet t c; add rule inet t c ct label set 1"
    if subprocess.run(["nft", rules]).returncode:
        pytest.skip("needs conntrack with labels")
    made = InLinux()
    if made.table.obstacle:
        pytest.skip(made.table.obstacle)
    yield made
    made.table.close()


@pytest.fixture(params=["python", "ebpf", "linux"])
def table(request):
    return request.getfixturevalue(request.param)


def record(number, zone=1, *, outer_port=None, mark=None):
    """A connection with a source or destination NAT, or both, or none."""
    random = Random(number)
    family = random.choice((4, 6))
    protocol = random.choice((TCP, UDP))

    def address(host):
        return ((0xFD00 << 112 if family == 6 else 10 << 24) + host).to_bytes(16)

    original = Ends(address(number + 10), address(1), 1024 + number, 80, protocol, family, zone)
    server, server_port = random.choice(((address(1), 80), (address(2), 8080)))
    client, client_port = random.choice(((original.src, original.sport), (address(3), 20000 + number)))
    reply = Ends(server, client, server_port, outer_port or client_port, protocol, family, zone)
    label = random.choice((bytes(16), random.randbytes(16)))
    return connection_record.build(Fields(original, reply, label, (mark or random.randrange(3)).to_bytes(4)))


def test_added_records_are_read_back_from_their_own_zones(table):
    first = [record(number) for number in range(1500)]
    second = [record(number, zone=700) for number in range(100)]
    assert table.write(Change.ADD, first + second) == []
    assert table.lasting(1) == sorted(first)
    assert table.lasting(700, 9) == sorted(second)

    table.write(Change.REMOVE, first[10:])
    assert table.lasting(1, 700) == sorted(first[:10] + second)


def test_another_entry_with_the_same_tuple_is_left_alone(table):
    live = record(1)
    table.write(Change.ADD, [live])
    for rival in (record(1, outer_port=9), record(1, mark=77)):
        assert table.write(Change.ADD, [rival]) == [rival]
        table.write(Change.RENEW, [rival], 0)
        table.write(Change.REMOVE, [rival])
        assert table.lasting(1) == [live]
    assert table.write(Change.ADD, [live]) == []


def test_renewal_sets_the_timeout_and_revives_nothing(table):
    kept, expiring, absent = record(1), record(2), record(3)
    table.write(Change.ADD, [kept, expiring])
    table.write(Change.RENEW, [expiring, absent], 1)
    table.write(Change.RENEW, [kept, absent])
    eventually(lambda: table.lasting(1) == [kept])


@pytest.mark.parametrize("name", ["python", "ebpf"])
def test_zone_limit_holds(request, name):
    table = request.getfixturevalue(name)
    table.connections.set_limit(1, 3)
    records = [record(number) for number in range(5)]
    assert table.write(Change.ADD, records) == records[3:]


def test_linux_table_says_that_it_needs_a_privilege(own_namespace):
    need("setpriv")
    script = "from pyovn.controller.kernel.conntrack_table import KernelTable; print(KernelTable().obstacle)"
    command = ["setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin", sys.executable, "-c", script]
    assert "needs CAP_NET_ADMIN" in subprocess.check_output(command, text=True)
