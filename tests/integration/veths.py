"""Hosts with real daemons, whose guests are attached by veth pairs."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from contextlib import contextmanager

import pytest

from pyovn.schemas.__main__ import write
from tests.integration.needs import need
from tests.vswitch.namespace_hosts import Lab
from tests.waiting import PATIENCE_S, eventually

RECEIVE = """
import hashlib, socket
with socket.create_server(("", 7000), family=socket.AF_INET6, dualstack_ipv6=True) as server:
    print("ready", flush=True)
    stream, _ = server.accept()
    seen = hashlib.sha256()
    while data := stream.recv(1 << 20):
        seen.update(data)
    print(seen.hexdigest())
"""
SEND = """
import hashlib, random, socket, sys
data = random.Random(1).randbytes(20_000_000)
with socket.create_connection((sys.argv[1], 7000), timeout=120) as stream:
    stream.sendall(data)
print(hashlib.sha256(data).hexdigest())
"""
COMPILED_PROGRAMS = {}
"""The files with the eBPF programs that the first switch of this test run has compiled. A switch rejects those that do
not fit it.
"""


class Veths(Lab):
    """A test host whose guests are attached by veth pairs. The host's end of each is a port of br0."""

    def start(self, host):
        """Start a host's daemons. They compile no eBPF programs, unless they are the first."""
        super().start(host)
        for name, content in COMPILED_PROGRAMS.items():
            file = self.folder / host / name
            file.touch(0o600)
            file.write_bytes(content)

    def guest(self, host, name, address, *columns):
        """Create a guest namespace with the device `eth0`. `columns` are settings for its Port row."""
        self.namespace(name)
        self.run(
            "ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", f"{self.name}-{name}", host=host
        )
        self.run("ip", "link", "set", name, "up", host=host)
        self.run("ip", "addr", "add", f"{address}/24", "dev", "eth0", host=name)
        self.run("ip", "link", "set", "eth0", "up", host=name)
        self.patient_arp(name, "eth0")
        # Wait for the carrier, because the kernel brings it up a little later and drops frames until then.
        eventually(lambda: "state UP" in self.run("ip", "link", "show", name, host=host))
        self.vsctl(host, "add-port", "br0", name, *columns)

    def start_on(self, name, code, *words):
        """Start a Python program in a guest, and wait until it prints "ready"."""
        command = ["ip", "netns", "exec", f"{self.name}-{name}", sys.executable, "-c", code, *words]
        program = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        assert program.stdout.readline() == "ready\n"
        return program


@pytest.fixture
def veths(tmp_path):
    need()
    write(tmp_path / "schemas")
    lab = Veths(tmp_path)
    try:
        lab.namespace("a")
        lab.start("a")
        lab.vsctl("a", "add-br", "br0")
        for file in (tmp_path / "a").glob("ebpf-*.cache"):
            COMPILED_PROGRAMS.setdefault(file.name, file.read_bytes())
        yield lab
    finally:
        lab.stop()


def send_bulk(veths, sender, receiver, address):
    """Send 20 MB over TCP, and assert that it arrives intact."""
    program = veths.start_on(receiver, RECEIVE)
    try:
        sent = veths.run(sys.executable, "-c", SEND, address, host=sender)
        assert program.communicate(timeout=PATIENCE_S)[0] == sent
    finally:
        program.kill()


def interface(veths, name, column):
    return veths.vsctl("a", "get", "interface", name, column).strip()


@contextmanager
def stalled(veths):
    """Stop ovs-vswitchd with SIGSTOP during the block, so that its queues overflow."""
    pid = int((veths.folder / "a/ovs-vswitchd.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    try:
        eventually(lambda: "(stopped)" in veths.run("cat", f"/proc/{pid}/status"))
        yield
    finally:
        os.kill(pid, signal.SIGCONT)
