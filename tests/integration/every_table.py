"""All daemons on one host, as real processes, with rows in every table of their databases.

It needs a network namespace of its own.
"""

from __future__ import annotations

import json
import os
import shlex
import socket
import subprocess
import sys
from itertools import count
from pathlib import Path

from pyovn.schemas import FILES, declared_schema
from pyovn.schemas.__main__ import write
from tests.northd import cells
from tests.northd.differential import row_to_json
from tests.waiting import PATIENCE_S, eventually

NB = "OVN_Northbound"
SB = "OVN_Southbound"
IC_NB = "OVN_IC_Northbound"
IC_SB = "OVN_IC_Southbound"
SWITCH = "Open_vSwitch"
VTEP = "hardware_vtep"

REMOTES = (
    f"{NB},NB_Global,connections",
    f"{SB},SB_Global,connections",
    f"{IC_NB},IC_NB_Global,connections",
    f"{IC_SB},IC_SB_Global,connections",
    f"{SWITCH},Open_vSwitch,manager_options",
    f"{VTEP},Global,managers",
)
DAEMONS = {
    "ovs-vswitchd": "{db}",
    "ovn-northd": "--ovnnb-db={db} --ovnsb-db={db}",
    "ovn-controller": "{db}",
    "ovn-ic": "--ovnnb-db={db} --ovnsb-db={db} --ic-nb-db={db} --ic-sb-db={db}",
    "ovn-controller-vtep": "--vtep-db={db} --ovnsb-db={db}",
}
DEVICES = ("vm", "wire", "left", "right", "spare")
"""The veth pairs. The other end of each is `NAME-peer`."""

SETUP = """
ovs-vsctl --db={db} --no-wait init -- set-manager ptcp:6640:127.0.0.1 -- set open . external_ids:system-id=hv0 external_ids:ovn-remote={db}
    external_ids:ovn-encap-type=geneve external_ids:ovn-encap-ip=192.168.0.100 external_ids:ovn-bridge-mappings=net:br-ex
    external_ids:ovn-is-interconn=true
ovs-vsctl --db={db} --no-wait add-br br-int -- set bridge br-int fail_mode=secure -- add-port br-int vm
    -- set interface vm external_ids:iface-id=vm-0
    -- add-br br-ex -- set bridge br-ex rstp_enable=true mcast_snooping_enable=true -- add-port br-ex wire
    -- set interface wire bfd:enable=true ingress_policing_rate=1000
    -- add-port br-ex tun -- set interface tun type=vxlan options:remote_ip=192.168.0.9 options:key=5
    -- add-br br-stp -- set bridge br-stp stp_enable=true -- add-port br-stp spare
    -- add-bond br-stp bond left right lacp=active bond_mode=balance-slb -- set-controller br-stp ptcp:6653:127.0.0.1
    -- --id=@q create queue other_config:max-rate=1000000 -- --id=@qos create qos type=linux-htb queues:0=@q -- set port wire qos=@qos
    -- --id=@out get port tun -- --id=@m create mirror name=m select_all=true output_port=@out -- set bridge br-ex mirrors=@m
    -- --id=@t create flow_table name=t flow_limit=100 overflow_policy=evict -- set bridge br-ex flow_tables:0=@t
    -- --id=@s create sflow targets='"127.0.0.1:6343"' sampling=1 -- --id=@i create ipfix targets='"127.0.0.1:4739"' sampling=1
    -- set bridge br-ex sflow=@s ipfix=@i
    -- --id=@b get bridge br-int -- --id=@j create ipfix targets='"127.0.0.1:4739"'
    -- create flow_sample_collector_set id=1 bridge=@b ipfix=@j
ovn-nbctl --db={db} set NB_Global . name=zone options:ic-route-adv=true options:ic-route-learn=true -- set-connection ptcp:6641:127.0.0.1
    -- lsp-add-localnet-port join uplink net -- set logical_switch ls-0 other_config:mcast_snoop=true other_config:subnet=10.0.0.0/24
    other_config:mcast_eth_src=02:00:00:00:00:aa other_config:mcast_ip4_src=10.0.0.100
    -- set logical_router_port lrp-0 networks='10.0.0.1/24,"fd00::1/64"' ipv6_ra_configs:address_mode=slaac
    ipv6_ra_configs:send_periodic=true -- lrp-add gw-0 gw-transit 02:00:00:00:09:01 169.254.100.1/24
    -- clear logical_router_port lrp-0 gateway_chassis -- lrp-set-gateway-chassis lrp-0 hv0
ovn-sbctl --db={db} set-connection ptcp:6642:127.0.0.1 -- chassis-add hv1 geneve 192.168.0.1
ovn-ic-nbctl --db={db} init -- ts-add transit -- tr-add hub -- trp-add hub hub-port 02:00:00:00:09:02 169.254.101.1/24
    chassis=hv0 -- set-connection ptcp:6645:127.0.0.1
ovn-ic-sbctl --db={db} init -- set-connection ptcp:6646:127.0.0.1
vtep-ctl --db={db} add-ps top -- set physical_switch top tunnel_ips=192.168.0.8 -- add-port top p0 -- add-ls ls -- bind-ls top p0 5 ls
    -- add-ucast-local ls 02:00:00:00:08:01 192.168.0.8 -- add-mcast-local ls unknown-dst 192.168.0.8 -- set-manager ptcp:6644:127.0.0.1
ovn-nbctl --db={db} lsp-add ls-1 vtep -- lsp-set-type vtep vtep -- lsp-set-options vtep vtep-physical-switch=top vtep-logical-switch=ls
"""  # noqa: E501
EXAMPLES = {
    "MAC_Binding": {"logical_port": "lrp-0", "ip": "10.0.0.40", "mac": "00:00:00:00:00:40"},
    "FDB": {"mac": "00:00:00:00:00:41"},
    "IGMP_Group": {"address": "225.0.0.1", "chassis_name": "hv0"},
    "Learned_Route": {"ip_prefix": "13.0.0.0/8", "nexthop": "10.0.0.2"},
    "NetFlow": {"targets": "127.0.0.1:2055"},
}
"""Columns for the rows with which `fill` populates empty tables."""

FRAME = bytes.fromhex("00000001000100000000000208004500001c00010000401166cf0a0000020a0000011111222200080000")
"""A UDP packet of the VM."""


def _named(value):
    """A column's JSON, with the names that `cells` uses as UUIDs turned into named UUIDs."""
    if not isinstance(value, list):
        return value
    return ["named-uuid", value[1].replace("-", "_")] if value[:1] == ["uuid"] else [_named(part) for part in value]


class Host:
    """The daemons, and a connection to their one database server."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.remote = f"unix:{folder}/db.sock"
        self.processes: dict[str, subprocess.Popen] = {}
        self.is_northd_paused = False
        self._environment = os.environ | {
            f"OV{p}_{kind}DIR": str(folder) for p in "SN" for kind in ("RUN", "LOG", "DB", "SYSCONF")
        }
        self._environment["PATH"] = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        self._numbers = count(1)
        self._read = dict[str, int]()
        self._server = socket.socket(socket.AF_UNIX)

    def start(self) -> None:
        self.run("ip link set lo up")
        for name in (*DEVICES, "underlay"):
            self.run(f"ip link add {name} up type veth peer name {name}-peer")
            self.run(f"ip link set {name}-peer up")
        self.run("ip addr add 192.168.0.100/24 dev underlay")
        write(self.folder)
        files = [name for name in FILES if name != "local-config.ovsschema"]
        for name in files:
            self.run(f"ovsdb-tool create {name}.db {name}")
        remotes = [f"--remote=db:{remote}" for remote in REMOTES]
        keys = [
            f"--{column.replace('_', '-')}=db:{SWITCH},SSL,{column}"
            for column in ("private_key", "certificate", "ca_cert")
        ]
        self._spawn("ovsdb-server", f"--remote=p{self.remote}", *remotes, *keys, *(f"{name}.db" for name in files))
        eventually(lambda: self._server.connect_ex(f"{self.folder}/db.sock") == 0)
        self._server.settimeout(2 * PATIENCE_S)
        rows = [*cells.shared(range(2)), *cells.cell(0), *cells.cell(1)]
        self.must(NB, *map(self._insertion, rows))
        for line in SETUP.format(db=self.remote).replace("\n    ", " ").strip().splitlines():
            self.run(line)
        for name in DAEMONS:
            self.start_daemon(name)
        eventually(lambda: any(row["name"] == "transit" for row in self.rows(NB, "Logical_Switch")))
        self.run(f"ovn-nbctl --db={self.remote} lsp-add-router-port transit transit-gw gw-transit")
        for table in ("BFD", "Service_Monitor"):
            eventually(lambda table=table: any(row["chassis_name"] == "hv0" for row in self.rows(SB, table)))
        assert self.settle(PATIENCE_S)

    @staticmethod
    def _insertion(row):
        columns = {name: _named(value) for name, value in row_to_json(row).items()}
        return {"op": "insert", "table": row.__table__, "uuid-name": row.uuid.replace("-", "_"), "row": columns}

    def start_daemon(self, name: str) -> None:
        self._spawn(name, *DAEMONS[name].format(db=self.remote).split())

    def _spawn(self, name: str, *arguments: str) -> None:
        with open(self.folder / f"{name}.out", "a") as output:
            command = [name, "--pidfile", "--overwrite-pidfile", "-vsyslog:off", "-vconsole:err", *arguments]
            self.processes[name] = subprocess.Popen(
                command, env=self._environment, cwd=self.folder, stdout=output, stderr=output
            )

    def run(self, line: str) -> None:
        done = subprocess.run(
            shlex.split(line),
            env=self._environment,
            cwd=self.folder,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
        )
        assert done.returncode == 0, f"{line}: {done.stderr}"

    def close(self) -> None:
        self._server.close()
        for process in self.processes.values():
            process.kill()
            process.wait()

    def transact(self, database: str, *operations) -> list:
        self._server.sendall(json.dumps({"id": 0, "method": "transact", "params": [database, *operations]}).encode())
        data = b""
        while True:
            received = self._server.recv(1 << 24)
            assert received, "the database server has closed the connection"
            data += received
            try:
                return json.loads(data)["result"]
            except ValueError:
                continue

    def succeeds(self, database: str, *operations) -> bool:
        return not any(result and "error" in result for result in self.transact(database, *operations))

    def must(self, database: str, *operations) -> None:
        errors = [result for result in self.transact(database, *operations) if result and "error" in result]
        assert not errors

    def rows(self, database: str, table: str, *columns: str) -> list[dict]:
        selection = {"columns": ["_uuid", *columns]} if columns else {}
        return self.transact(database, {"op": "select", "table": table, "where": [], **selection})[0]["rows"]

    def fill(self, database: str, table: str) -> bool:
        """Give an empty table a row. Returns whether it has one, although a daemon may delete it at once."""
        return bool(self.rows(database, table, "_version")) or self.succeeds(
            database, *self._new_row(database, table, "new")
        )

    def _new_row(self, database: str, name: str, uuid_name: str) -> list[dict]:
        """The operations that insert a row, and refer to it unless its table is a root."""
        tables = declared_schema(database).tables
        row = {}
        for column in tables[name].columns.values():
            key = column.type.key
            value = column.type.value
            if key.ref_table and value is None and (column.type.min or name in EXAMPLES):
                self.fill(database, key.ref_table)
                row[column.name] = self.rows(database, key.ref_table, "_version")[0]["_uuid"]
            elif column.type.min and (key.enum or key.low):
                row[column.name] = key.enum[0] if key.enum else key.low
        insertion = {"op": "insert", "table": name, "uuid-name": uuid_name, "row": row | EXAMPLES.get(name, {})}
        return (
            [insertion]
            if tables[name].is_root
            else [insertion, *self._reference(database, name, ["named-uuid", uuid_name])]
        )

    def _reference(self, database: str, name: str, uuid: list) -> list[dict]:
        for table in declared_schema(database).tables.values():
            for column in table.columns.values():
                key = column.type.key
                value = column.type.value
                target = value or key
                if target.ref_table == name and not target.weak and self.fill(database, table.name):
                    where = [["_uuid", "==", self.rows(database, table.name, "_version")[0]["_uuid"]]]
                    member = ["map", [["system" if key.kind == "string" else 1, uuid]]] if value else uuid
                    return [{"op": "update", "table": table.name, "where": where, "row": {column.name: member}}]
        return []

    def pause_northd(self) -> None:
        self.run("ovn-appctl -t ovn-northd pause")
        self.is_northd_paused = True

    def settle(self, timeout_s: float) -> bool:
        """Send packets, and wait until the daemons have applied all changes.

        Returns whether that has happened in time.
        """
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as sock:
            for name in DEVICES:
                sock.sendto(FRAME, (f"{name}-peer", 0))
        number = next(self._numbers)
        network = (SB, "SB_Global") if self.is_northd_paused else (NB, "NB_Global")
        for database, table, column in ((SWITCH, SWITCH, "next_cfg"), (*network, "nb_cfg")):
            self.must(database, {"op": "update", "table": table, "where": [], "row": {column: number}})
        for database, table, where, column in (
            (SWITCH, SWITCH, [], "cur_cfg"),
            (SB, "Chassis_Private", [["name", "==", "hv0"]], "nb_cfg"),
        ):
            # ovn-controller may raise `next_cfg` further.
            wait = {
                "op": "wait",
                "table": table,
                "where": [*where, [column, ">=", number]],
                "columns": [],
                "until": "!=",
                "rows": [],
            }
            if not self.succeeds(database, {**wait, "timeout": int(1000 * timeout_s)}):
                return False
        return True

    def faults(self) -> list[str]:
        """The exceptions that the daemons have logged since the last call.

        A daemon that has ended is reported, and started again.
        """
        found = []
        for name, process in list(self.processes.items()):
            has_ended = process.poll() is not None
            with open(self.folder / f"{name}.out", errors="replace") as output:
                output.seek(self._read.get(name, 0))
                lines = output.read().splitlines()
                self._read[name] = output.tell()
            found += [f"{name}: {line[:200]} … {line[-200:]}" for line in lines if "|failure|" in line]
            if has_ended:
                found.append(f"{name} has ended: {lines[-4:]}")
                self.start_daemon(name)
        return found
