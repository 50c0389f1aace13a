"""The Python, eBPF and Linux connection tables read and write records by the same rules."""

import socket
import subprocess
import sys
import time
from random import Random

import pytest

from pyovn.controller.copying.table import Write
from pyovn.controller.kernel.conntrack_table import SETTINGS, KernelTable
from pyovn.packet import connection_record
from pyovn.packet.connection_record import OWN_TIMEOUT, Change, Ends, Fields, Found, Progress, key_of
from pyovn.packet.flow import TCP, UDP
from pyovn.packet.packet import Packet
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.vswitch.conntrack.table import track
from pyovn.vswitch.datapath.actions import Ct
from pyovn.vswitch.datapath.ebpf.connections import KernelConnections
from pyovn.vswitch.datapath.ebpf.kernel import Kernel
from pyovn.vswitch.datapath.ebpf.program import changes
from pyovn.vswitch.datapath.ebpf.program.stages import ACK
from pyovn.vswitch.sessions.connection_records import write_record
from tests.integration.needs import need
from tests.vswitch.board import make_board
from tests.vswitch.conntrack.frames import tcp
from tests.waiting import eventually

pytestmark = pytest.mark.integration

LONG_S = 900


class InSwitch:
    def __init__(self, connections):
        self.connections = connections
        self._records = connections.records
        self._position = 0

    def write(self, change, records, timeout_s=LONG_S):
        """Returns the refused records."""
        return [each for each in records if not write_record(self._records, change, each, timeout_s, time.monotonic())]

    def poll(self):
        events, self._position = self._records.events(self._position, time.monotonic())
        return events, self._records.usage()

    def look_up(self, keys):
        return list(filter(None, (self._records.find(key, time.monotonic()) for key in keys)))

    def timeouts(self):
        return sorted(each.timeout_s for each in self.connections.dump(None, time.monotonic()) if each)

    def set_timeouts(self, tcp_s, udp_s):
        self.connections.set_timeouts({1: {"tcp_established": tcp_s, "udp_multiple": udp_s}})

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
        return self.table.turn().refused

    def poll(self):
        self.table.poll()
        events, _, usage = self.table.turn().polled
        return events, usage

    def look_up(self, keys):
        self.table.look_up(keys)
        return self.table.turn().found

    def timeouts(self):
        lines = subprocess.check_output(["conntrack", "-L"], text=True, stderr=subprocess.DEVNULL).splitlines()
        return sorted(int(line.split()[2]) for line in lines)

    def set_timeouts(self, tcp_s, udp_s):
        (SETTINGS / "nf_conntrack_tcp_timeout_established").write_text(str(tcp_s))
        (SETTINGS / "nf_conntrack_udp_timeout_stream").write_text(str(udp_s))

    def lasting(self, *zones):
        found = []
        while True:
            self.table.scan(zones)
            part = self.table.turn().scanned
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
        assert table.write(Change.ADOPT, [rival]) == [rival]
        table.write(Change.RENEW, [rival], 1)
        table.write(Change.REMOVE, [rival])
        assert table.lasting(1) == [live]
    assert table.write(Change.ADD, [live]) == []


def test_renewal_sets_the_timeout_and_revives_nothing(table):
    kept, expiring, absent = record(1), record(2), record(3)
    table.write(Change.ADD, [kept, expiring])
    table.write(Change.RENEW, [expiring, absent], 1)
    table.write(Change.RENEW, [kept, absent])
    eventually(lambda: table.lasting(1) == [kept])


def test_takeover_gives_the_tables_own_timeouts(table):
    need("conntrack")
    records = {connection_record.protocol_of(each): each for each in map(record, range(10))}.values()
    table.set_timeouts(tcp_s=7000, udp_s=3000)
    table.write(Change.ADD, list(records))
    table.write(Change.RENEW, list(records), OWN_TIMEOUT)
    assert table.timeouts() == [pytest.approx(3000, abs=100), pytest.approx(7000, abs=100)]


@pytest.fixture(params=["python", "linux"])
def tracking(request):
    """A table, and a function that lets it see a segment of the connection `MOVED`. eBPF runs Python's rules."""
    if request.param == "python":
        datapath = make_board().switch.userspace
        yield (
            InSwitch(datapath.connections),
            lambda frame: track(datapath.conntrack, Packet(frame), Ct(0, True), time.monotonic()),
        )
        return
    need("conntrack")
    table = request.getfixturevalue("linux")
    subprocess.check_call(["ip", "link", "set", "lo", "up"])
    subprocess.check_call(["ip", "route", "add", "local", "10.0.0.0/24", "dev", "lo"])
    subprocess.check_call(["nft", "add chain inet t sink { type filter hook input priority 0; policy drop; }"])
    with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW) as sock:
        yield table, lambda frame: sock.sendto(frame[14:], ("10.0.0.1", 0))


CLIENT, SERVER = ((0x0A000000 + host).to_bytes(16) for host in (1, 2))
MOVED = connection_record.build(
    Fields(Ends(CLIENT, SERVER, 1000, 80, TCP, 4, 0), Ends(SERVER, CLIENT, 80, 1000, TCP, 4, 0), bytes(16), bytes(4))
)


def download(send, *starts):
    """The server sends 100 bytes at each of these numbers, and the client acknowledges the last."""
    for start in starts:
        send(tcp(4, 2, 1, (80, 1000), ACK, seq=start, ack=1, size=100))
    send(tcp(4, 1, 2, (1000, 80), ACK, seq=1, ack=starts[-1] + 100))


def has_full_timeout(table):
    return table.timeouts() == [pytest.approx(432_000, abs=100)]


def test_copy_follows_a_scaled_window(tracking):
    table, send = tracking
    table.write(Change.ADD, [MOVED])
    download(send, 1000, 1100, 1_000_000)
    assert has_full_timeout(table)


def test_original_that_becomes_a_copy_forgets_its_numbers(tracking):
    table, send = tracking
    table.write(Change.ADD, [MOVED])
    download(send, 1000)
    send(tcp(4, 2, 1, (80, 1000), ACK, seq=1100, ack=1, size=100))
    assert table.write(Change.ADD, [MOVED]) == []
    download(send, 2_300_000_000, 2_300_000_100)
    assert has_full_timeout(table)


def test_copy_that_begins_with_retransmissions_gets_its_full_timeout(tracking):
    """The client has had the data up to 9000 through the former gateway, and sends its next request."""
    table, send = tracking
    table.write(Change.ADD, [MOVED])
    for start in (1000, 1100):
        send(tcp(4, 2, 1, (80, 1000), ACK, seq=start, ack=1, size=100))
    send(tcp(4, 1, 2, (1000, 80), ACK, seq=1, ack=9000, size=1))
    if isinstance(table, InLinux):
        table.write(Change.RENEW, [MOVED], OWN_TIMEOUT)
    send(tcp(4, 2, 1, (80, 1000), ACK, seq=9000, ack=2, size=100))
    send(tcp(4, 1, 2, (1000, 80), ACK, seq=2, ack=9100))
    assert has_full_timeout(table)


def test_events_name_the_added_and_the_removed_connections(table):
    events, before = table.poll()
    assert events.are_lost

    records = [record(number) for number in range(20)]
    keys = list(map(key_of, records))
    table.write(Change.ADD, records)
    table.write(Change.REMOVE, records[:5])
    events, usage = table.poll()
    assert list(zip(events.keys, events.ended)) == [(key, False) for key in keys] + [(key, True) for key in keys[:5]]
    assert not events.are_lost
    assert usage.used - before.used == 15 < usage.size
    assert table.look_up(keys) == [Found(each, Progress.LASTING) for each in records[5:]]
    assert not table.poll()[0].keys


@pytest.mark.parametrize("name", ["python", "ebpf"])
def test_reader_that_falls_behind_learns_of_it(request, name):
    table = request.getfixturevalue(name)
    table.poll()
    table.write(Change.ADD, [record(1)])
    table._position -= changes.LENGTH
    assert table.poll()[0].are_lost
    assert not table.poll()[0].are_lost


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
