"""The tenants, names and clients that come and go on a host with real devices."""

import json
import socket
import subprocess
from pathlib import Path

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
from pyovn.schemas import sb
from tests.growth.host import DAEMONS, SERVERS, Host
from tests.waiting import PATIENCE_S

LASTING_TENANTS = 3
RECORDS = 2000
NEW_RECORDS = 200
"""A DNS row has `RECORDS` names, of which each tenant replaces this many."""


class Site(Host):
    def __init__(self, folder, launcher):
        super().__init__(folder, launcher, "tests.growth.daemon", {name: ["--keep-history"] for name in SERVERS})
        self._first_record = 0

    def create(self):
        super().create()
        for number in range(LASTING_TENANTS):
            self.add_tenant(number)
        self.nbctl("--id=@dns create DNS records={} -- add Logical_Switch switch0 dns_records @dns")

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
        self.nbctl(" -- ".join(commands))
        interface = f'type=internal mac="{mac}:02" external_ids:iface-id={port}'
        self.vsctl(f"add-port br-int {port} -- set Interface {port} {interface}")
        self.vsctl(f"wait-until Interface {port} external_ids:ovn-installed=true")
        script = (
            f"ip link set {port} up; ip address add {subnet}.2/24 dev {port}; ping -q -c 1 -w {PATIENCE_S} {subnet}.1"
        )
        subprocess.run(["sh", "-ec", script], check=True, stdout=subprocess.DEVNULL)

    def delete_tenant(self, number):
        self.vsctl(f"del-port port{number}")
        self.nbctl(f"ls-del switch{number} -- lr-del router{number} -- pg-del group{number} -- lb-del lb{number}")

    def replace_names(self):
        """Write the whole DNS row, as Neutron does."""
        self._first_record += NEW_RECORDS
        numbers = range(self._first_record, self._first_record + RECORDS)
        records = [
            [f"vm-{number}.tenant.example.org", f"10.0.{number >> 8 & 255}.{number & 255}"] for number in numbers
        ]
        update = {"op": "update", "table": "DNS", "where": [], "row": {"records": ["map", records]}}
        assert self.transact("nb", update) == [{"count": 1}]

    def reconnect(self):
        """Drop all connections to the databases and to the switch."""
        for server in SERVERS:
            self.appctl(server, "ovsdb-server/reconnect")
        self.appctl("ovs-vswitchd", "bridge/reconnect")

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
        client.connect(str(Path(self.folder, name)))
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
