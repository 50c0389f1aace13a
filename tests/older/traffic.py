"""The pings and TCP connections that run through a `Cloud` while its daemons are replaced."""

import re
import signal
import socket
import threading
from contextlib import ExitStack, contextmanager, suppress

from tests.integration.traffic import inside
from tests.older.cloud import GROUP, GUESTS
from tests.waiting import PATIENCE_S, eventually

PINGS_PER_S = 50
PINGS = {
    "switched": ("vm1", "10.0.1.12"),
    "routed": ("vm1", "10.0.2.13"),
    "SNAT": ("vm1", "198.51.100.9"),
    "floating IP": ("ext", "198.51.100.12"),
    "multicast": ("vm1", GROUP),
}
CONNECTIONS = {
    "stateful ACL": ("vm1", "10.0.1.12", 8080),
    "hairpin": ("vm1", "10.0.9.1", 80),
    "affinity": ("vm1", "10.0.9.2", 80),
    "SNAT": ("vm3", "198.51.100.9", 8080),
    "floating IP": ("ext", "198.51.100.12", 8080),
}
FORBIDDEN = ("vm1", "10.0.1.12", 9999)


def in_background(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def serve(listener, name):
    """Answer each byte of each connection with the guest's name."""

    def answer(connection):
        with connection, suppress(OSError):
            while connection.recv(1):
                connection.sendall(name.encode())

    with suppress(OSError):
        while True:
            connection, _ = listener.accept()
            in_background(answer, connection)


def ask(connection):
    connection.sendall(b"?")
    if not (name := connection.recv(3)):
        raise ConnectionError("closed")
    return name.decode()


class Traffic(ExitStack):
    """Opens one connection of each kind, which must last through all steps."""

    def __init__(self, cloud):
        super().__init__()
        self.cloud = cloud
        self.lost = {}
        """The number of lost pings of each kind, by step."""
        for guest in GUESTS:
            with inside(cloud.namespace(guest)):
                listener = self.enter_context(socket.create_server(("", 8080)))
            self.callback(listener.shutdown, socket.SHUT_RDWR)
            in_background(serve, listener, guest)
        self.check_new_traffic()
        self._lasting = {kind: self.enter_context(self._connect(*ends)) for kind, ends in CONNECTIONS.items()}

    def _connect(self, guest, address, port, timeout_s=PATIENCE_S):
        with inside(self.cloud.namespace(guest)):
            return socket.create_connection((address, port), timeout_s)

    def _server_of(self, kind):
        """The guest that answers a new connection.

        The first connection with affinity can stall, even with only upstream's programs. So this tries again.
        """

        def attempt():
            with suppress(TimeoutError), self._connect(*CONNECTIONS[kind], timeout_s=1) as connection:
                return ask(connection)
            return None

        return eventually(attempt)

    def _wait_for_ping(self, guest, address):
        eventually(lambda: self.cloud.attempt(guest, f"ping -c 1 -W 1 {address}")[0] == 0)

    def check_new_traffic(self):
        for ends in PINGS.values():
            self._wait_for_ping(*ends)
        servers = {kind: self._server_of(kind) for kind in CONNECTIONS}
        assert servers["hairpin"] == "vm1"
        # The switch needs a moment to apply the flow that the first connection has learned.
        self._check_acl()
        assert len({self._server_of("affinity") for _ in range(16)}) == 1
        self._check_dhcp()

    def _check_acl(self):
        """Without the ACL, the closed port would refuse the connection."""
        with suppress(TimeoutError), self._connect(*FORBIDDEN, timeout_s=1):
            raise AssertionError("the ACL lets a forbidden connection pass")

    def _check_dhcp(self):
        with self.cloud.spawn("vm1", "dhclient -1 -d --no-pid -sf /bin/true -lf /dev/null eth0") as client:
            has_lease = any("DHCPACK of 10.0.1.11" in line for line in client.stdout)
            client.kill()
        assert has_lease

    @contextmanager
    def during(self, step):
        """Use the lasting connections and count lost pings, until new traffic works after the block."""
        done = threading.Event()
        survivors = set()

        def talk(kind):
            with suppress(OSError):
                while not done.wait(1 / PINGS_PER_S):
                    ask(self._lasting[kind])
                ask(self._lasting[kind])
                survivors.add(kind)

        talkers = [in_background(talk, kind) for kind in CONNECTIONS]
        ping = f"ping -q -i {1 / PINGS_PER_S} -c {4 * PATIENCE_S * PINGS_PER_S}"
        pings = {kind: self.cloud.spawn(guest, f"{ping} {address}") for kind, (guest, address) in PINGS.items()}
        try:
            yield
            self.check_new_traffic()
        finally:
            done.set()
            self.lost[step] = {kind: lost_pings(process) for kind, process in pings.items()}
        for talker in talkers:
            talker.join()
        assert survivors == set(CONNECTIONS), f"a connection has broken in the step: {step}"


def lost_pings(ping):
    ping.send_signal(signal.SIGINT)
    output, _ = ping.communicate()
    sent, received = re.search(r"(\d+) packets transmitted, (\d+) received", output).groups()
    return int(sent) - int(received)
