"""The soak's changes. Tenants, guests and ACLs come and go, so that the cloud's size stays constant."""

import contextlib
import threading
import time
import traceback
from collections import deque
from itertools import count, cycle

from tests.clouds.probes import probe
from tests.clouds.site import WORLD
from tests.clouds.soak.cloud import SUBNETS, Place
from tests.waiting import PATIENCE_S

PAUSE_S = 1
"""The time between two changes. It is short, so that memory which each change leaves behind shows within an hour."""
KEPT = 3
"""The number of passing tenants, and of passing guests."""


class Churn:
    """Changes the cloud from another thread. `failures` has a line for each change that did not take effect."""

    def __init__(self, cloud, random):
        self._cloud = cloud
        self._random = random
        self._tenants = deque()
        self._guests = deque()
        self.changes = 0
        self.failures = []
        self._is_working = threading.Lock()
        self._is_stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    @contextlib.contextmanager
    def paused(self):
        """Make no change during the block, which begins when the hosts have applied the last."""
        with self._is_working:
            self._cloud.cluster.sync()
            yield

    def _run(self):
        for number, step in zip(
            count(10), cycle((self._replace_tenant, self._replace_guest, self._open_and_close_a_port))
        ):
            if self._is_stopped.wait(PAUSE_S):
                return
            with self._is_working:
                try:
                    step(number)
                except Exception:
                    self.failures.append(traceback.format_exc(limit=-2))
                self.changes += 1

    def _any_host(self):
        return self._random.choice((self._cloud.steady_host, self._cloud.host))

    def _replace_tenant(self, number):
        cloud = self._cloud
        if len(self._tenants) == KEPT:
            name, guests = self._tenants.popleft()
            switches = (f"ls-del {name}s{subnet}" for subnet in SUBNETS)
            cloud.cluster.commit(f"lsp-del public-{name}", f"lr-del {name}", *switches, f"pg-del {name}")
            for guest in guests:
                guest.unplug()
        cloud.cluster.commit(*cloud.tenant_commands(number, 30 + number % 5))
        first, second = guests = [cloud.boot(Place(number, subnet, 11), self._any_host()) for subnet in SUBNETS]
        self._tenants.append((f"t{number}", guests))
        for address in (second.place.ip, WORLD):
            _await_ping(first, address)

    def _replace_guest(self, number):
        if len(self._guests) == KEPT:
            old = self._guests.popleft()
            old.unplug()
            self._cloud.cluster.commit(f"lsp-del {old.name}")
        self._guests.append(self._cloud.boot(Place(1, 1, 100 + number % 149), self._any_host()))
        _await_ping(self._guests[-1], "10.0.2.12")

    def _open_and_close_a_port(self, number):
        cluster = self._cloud.cluster
        client = self._cloud.guests["t1s1n11"]
        acl = f"t1 to-lport 1002 'outport == @t1 && udp.dst == {{5001, {10000 + number % 50000}}}'"
        cluster.commit(f"acl-add {acl} allow-related")
        _await(lambda: probe(client, "10.0.2.12", "udp/5001"), "a new ACL has no effect")
        cluster.commit(f"acl-del {acl}")
        assert cluster.sync() is not None, "the hosts do not confirm the deletion of an ACL"
        assert not probe(client, "10.0.2.12", "udp/5001", answer_s=0.5), "a packet passes after acl-del and --wait=hv"

    def close(self):
        self._is_stopped.set()
        self._thread.join()
        for guest in (*self._guests, *(guest for _, guests in self._tenants for guest in guests)):
            guest.remove()


def _await_ping(guest, address):
    _await(lambda: probe(guest, address, "icmp"), f"{guest} does not reach {address}")


def _await(holds, complaint):
    end = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < end, complaint
        time.sleep(0.5)
