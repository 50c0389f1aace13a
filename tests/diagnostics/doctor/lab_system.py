"""Runs `pyovn doctor` on a host of a simulated network."""

import json
import ssl
from io import StringIO

from pyovn.cli.served_database import ServedDatabase
from pyovn.diagnostics.tools.doctor.system import CannotCheck, Device
from tests.commands.running import run_on_system

DEVICES = [{"ifname": "ens3", "mtu": 9000, "flags": ["UP"], "addr_info": [{"local": "192.168.0.2", "scope": "global"}]}]
NEW_YEAR = 1798761600
"""The Unix time of 1 January 2027."""


class LabSystem:
    """A `System` for the second host of a simulated network.

    `replies` overrides the output of commands: a list gives successive outputs, and an exception is raised.
    """

    def __init__(self, lab):
        self.lab = lab
        self.arguments = []
        self.files = []
        self.replies = {"ip -j address": json.dumps(DEVICES), "ip -j route get 192.168.0.1": '[{"dev": "ens3"}]'}
        self.replies["text of /proc/net/unix"] = (
            "0: 00000002 00000000 00010000 0001 01 65 /run/openvswitch/ovs-vswitchd.7.ctl"
        )

    def database(self, name, remote, tls):
        if "ovnsb_db.sock" in remote:
            raise CannotCheck(f"{remote}: No such file or directory")
        server = (
            self.lab.nodes["node2"].databases if name == "Open_vSwitch" else self.lab.nodes["node1"].central.databases
        )
        return ServedDatabase(server.connect("doctor"), name).fetch

    def run(self, *words):
        if words[0] == "ovs-ofctl":
            return self.lab.must("node2", " ".join(words))
        reply = self.replies[" ".join(words).partition(" from ")[0]]
        if isinstance(reply, Exception):
            raise reply
        return reply.pop(0) if isinstance(reply, list) else reply

    def run_together(self, commands):
        return [self.run(*words) for words in commands]

    def ask(self, daemon, *words):
        if " ".join(words) in self.replies:
            return self.run(*words)
        done = self.lab.sh("node2", " ".join((f"{daemon[:3]}-appctl -t {daemon}", *words)))
        if done.status:
            raise CannotCheck(f"{daemon} is not running")
        return done.out

    def capture(self, devices, patterns):
        raise CannotCheck("these devices cannot be captured on")

    def moved_mtu(self, device):
        return 1500

    def read(self, path):
        return self.run("text of", path)

    def close(self):
        pass

    def command_line(self, daemon):
        return self.arguments

    def exists(self, path):
        return path.endswith("/db.sock") or path in self.files

    def other_end(self, device):
        end = self.run("peer of", device)
        return end if isinstance(end, Device) else Device(int(end), 0, frozenset())

    def certificate_end(self, path):
        return ssl.cert_time_to_seconds(self.run("end of", path))

    def common_name(self, path):
        return self.run("common name of", path)

    def now(self):
        return NEW_YEAR

    def sleep(self, seconds):
        self.lab.wait(seconds)


def run(system, *words):
    out = StringIO()
    return run_on_system("doctor", words, system, out), out.getvalue()
