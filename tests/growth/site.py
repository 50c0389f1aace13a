"""One host with all daemons, and the tenants, names and clients that come and go on it."""

import json
import socket
import subprocess
from contextlib import closing
from pathlib import Path

from pyovn.command_io.blocking import connect
from pyovn.openflow.match import Match
from pyovn.openflow.message import (
    OF15,
    BarrierReply,
    BarrierRequest,
    BundleAdd,
    BundleControl,
    BundleKind,
    FlowMod,
    Hello,
)
from pyovn.openflow.message_codec import decode, encode
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb, vswitch
from tests.growth import launchers
from tests.growth.census import BOUNDED_CLASSES, parse_census
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S, eventually

SERVERS = {"nb": nb, "sb": sb, "db": vswitch}
DAEMONS = (*SERVERS, "ovn-northd", "ovs-vswitchd", "ovn-controller")
PROGRAMS = ("ovsdb-server", "ovn-northd", "ovs-vswitchd", "ovn-controller")
LASTING_TENANTS = 3
RECORDS = 2000
NEW_RECORDS = 200
"""A DNS row has `RECORDS` names, of which each tenant replaces this many."""


class Site:
    def __init__(self, folder, launcher):
        self.place = Place(folder)
        self._programs = launchers.install(launcher, folder / "installation", PROGRAMS, "tests.growth.daemon")
        self._folder = folder
        self._processes = []
        self._first_record = 0

    def start(self):
        for name, schema in SERVERS.items():
            (self._folder / f"{name}.ovsschema").write_text(json.dumps(schema_of(schema).to_json()))
            self._run("ovsdb-tool", f"create {name}.db {name}.ovsschema")
            self._start(name, "ovsdb-server", f"--remote=p{self._remote(name)}", "--keep-history", f"{name}.db")
        for name in SERVERS:
            eventually((self._folder / f"{name}.sock").exists)
        settings = f"system-id=hv ovn-remote={self._remote('sb')} ovn-encap-type=geneve ovn-encap-ip=127.0.0.1"
        self._vsctl(
            "--no-wait init -- set Open_vSwitch . " + " ".join(f"external_ids:{each}" for each in settings.split())
        )
        self._start("ovn-northd", "ovn-northd", f"--ovnnb-db={self._remote('nb')}", f"--ovnsb-db={self._remote('sb')}")
        self._start("ovs-vswitchd", "ovs-vswitchd")
        self._start("ovn-controller", "ovn-controller")
        self._vsctl("wait-until Bridge br-int")
        for number in range(LASTING_TENANTS):
            self.add_tenant(number)
        self._nbctl("--id=@dns create DNS records={} -- add Logical_Switch switch0 dns_records @dns")

    def end(self):
        for process in self._processes:
            process.kill()
            process.wait()

    def _remote(self, server):
        return f"unix:{self._folder}/{server}.sock"

    def _start(self, name, program, *arguments):
        files = f"--unixctl={self._folder}/{name}.ctl", f"--log-file={self._folder}/{name}.log"
        words = [self._programs / program, "-vconsole:off", *files, *arguments]
        self._processes.append(subprocess.Popen(words, cwd=self._folder, env=self.place.env))

    def _run(self, program, text):
        done = self.place.run(program, *text.split())
        assert done.returncode == 0, done.stderr

    def _nbctl(self, text):
        self._run("ovn-nbctl", f"--db={self._remote('nb')} --timeout={PATIENCE_S} --wait=hv -- {text}")

    def _vsctl(self, text):
        self._run("ovs-vsctl", f"--timeout={PATIENCE_S} {text}")

    def _call(self, socket_name, method, *parameters):
        with closing(connect(f"unix:{self._folder}/{socket_name}")) as client:
            return client.call(method, list(parameters), PATIENCE_S)

    def census(self, daemon):
        return parse_census(self._call(f"{daemon}.ctl", "memory/census", *BOUNDED_CLASSES))

    def add_tenant(self, number):
        """A router with NAT and a load balancer, a switch with an ACL, and a port that sends packets.

        All names and addresses are new.
        """
        switch = f"switch{number}"
        router = f"router{number}"
        port = f"port{number}"
        subnet = f"10.{number}.0"
        mac = f"02:00:00:00:{number:02x}"
        commands = [
            f"ls-add {switch} -- lr-add {router} -- lrp-add {router} to-{switch} {mac}:01 {subnet}.1/24",
            f"lsp-add-router-port {switch} to-{router} to-{switch} -- set Logical_Router {router} options:chassis=hv",
            f"lsp-add {switch} {port} -- lsp-set-addresses {port} {mac}:02,{subnet}.2 -- pg-add group{number} {port}",
            f"acl-add group{number} from-lport 1000 ip4.src=={subnet}.2 allow-related",
            f"lr-nat-add {router} dnat_and_snat 172.16.{number}.2 {subnet}.2",
            f"lb-add lb{number} 172.17.{number}.1:80 {subnet}.2:80 -- lr-lb-add {router} lb{number}",
        ]
        self._nbctl(" -- ".join(commands))
        interface = f'type=internal mac="{mac}:02" external_ids:iface-id={port}'
        self._vsctl(f"add-port br-int {port} -- set Interface {port} {interface}")
        self._vsctl(f"wait-until Interface {port} external_ids:ovn-installed=true")
        script = (
            f"ip link set {port} up; ip address add {subnet}.2/24 dev {port}; ping -q -c 1 -w {PATIENCE_S} {subnet}.1"
        )
        subprocess.run(["sh", "-ec", script], check=True, stdout=subprocess.DEVNULL)

    def delete_tenant(self, number):
        self._vsctl(f"del-port port{number}")
        self._nbctl(f"ls-del switch{number} -- lr-del router{number} -- pg-del group{number} -- lb-del lb{number}")

    def replace_names(self):
        """Write the whole DNS row, as Neutron does."""
        self._first_record += NEW_RECORDS
        numbers = range(self._first_record, self._first_record + RECORDS)
        records = [
            [f"vm-{number}.tenant.example.org", f"10.0.{number >> 8 & 255}.{number & 255}"] for number in numbers
        ]
        update = {"op": "update", "table": "DNS", "where": [], "row": {"records": ["map", records]}}
        assert self._call("nb.sock", "transact", nb.SCHEMA, update) == [{"count": 1}]

    def reconnect(self):
        """Drop all connections to the databases and to the switch."""
        for server in SERVERS:
            self._call(f"{server}.ctl", "ovsdb-server/reconnect")
        self._call("ovs-vswitchd.ctl", "bridge/reconnect")

    def kill_clients(self, number):
        """Let clients vanish in the middle of their work."""
        self._abandon_bundle()
        self._abandon_database_session(number)
        for daemon in DAEMONS:
            with self._socket(f"{daemon}.ctl") as client:
                client.sendall(b'{"id":0,"method":"version","par')

    def _socket(self, name):
        client = socket.socket(socket.AF_UNIX)
        client.settimeout(PATIENCE_S)
        client.connect(str(Path(self._folder, name)))
        return client

    def _abandon_bundle(self):
        flows = [FlowMod(Match.of({"in_port": number}), ()) for number in range(1, 100)]
        messages = [
            Hello(),
            BundleControl(1, BundleKind.OPEN_REQUEST),
            *(BundleAdd(1, flow) for flow in flows),
            BarrierRequest(),
        ]
        with self._socket("br-int.mgmt") as client, client.makefile("rb") as replies:
            client.sendall(b"".join(encode(message, OF15, xid=1) for message in messages))
            while True:
                header = replies.read(4)
                _, _, reply = decode(header + replies.read(int.from_bytes(header[2:]) - 4))
                if isinstance(reply, BarrierReply):
                    return

    def _abandon_database_session(self, number):
        never = {"op": "wait", "table": "SB_Global", "where": [], "columns": ["nb_cfg"], "until": "==", "rows": []}
        monitored = {"Port_Binding": [{"where": [["logical_port", "==", f"port{number}"]]}]}
        requests = {
            "monitor_cond": [sb.SCHEMA, 0, monitored],
            "lock": [f"lock{number}"],
            "transact": [sb.SCHEMA, never],
        }
        with self._socket("sb.sock") as client:
            for method, parameters in requests.items():
                client.sendall(json.dumps({"id": method, "method": method, "params": parameters}).encode())
            assert client.recv(1)
