"""A cloud of constant size that lives through simulated days, and the measurements by which it is compared.

The configuration follows from two numbers, its `Age`. So a new cloud can begin where an old one has arrived.
"""

import os
import re
from contextlib import closing
from ipaddress import IPv4Address
from pathlib import Path
from typing import NamedTuple

from pyovn.command_io.blocking import connect
from pyovn.ovsdb.serving.encodings import KEPT_S
from tests.growth.census import Census
from tests.growth.host import DAEMONS, SERVERS, Host
from tests.growth.year_daemon import OFFSET
from tests.waiting import PATIENCE_S

HOUR_S = 3600
DAY_S = 24 * HOUR_S
RETRY_S = 8
"""The longest pause between two attempts to reach a database."""
TENANTS = 2
EMPTY_NETWORKS = 8
"""The tenants and the further switches that each day replaces. With them, a year uses 4,380 datapath keys."""
MEMBERS = 100
"""The floating IPs of the gateway, and the members of an address set and of a DNS row."""
REPLACEMENTS = 2
"""How often a day replaces one of those members."""
MONTHLY_NOTES = 4_500_000
"""The bytes that a management system writes to one row in a month. That is too little for a compaction."""


class Calendar(NamedTuple):
    months: int
    days_in_month: int
    outage_hours: int
    divisor: int
    """By this number, the daemons divide the bounds that a shorter history would not reach."""


class Age(NamedTuple):
    day: int
    first_member: int


class Measurements(NamedTuple):
    """The figures of a cloud. All but `numbers` are by daemon."""

    censuses: dict[str, Census]
    file_bytes: dict[str, int]
    peak_at_start: dict[str, int]
    calls: dict[str, int]
    """The function calls for one change."""
    log_lines: dict[str, int]
    """The lines of an ordinary day."""
    numbers: dict[str, int]
    """The largest assigned number of each kind."""


def address(first, number):
    return str(IPv4Address(first) + number)


def mac(number):
    return (0x02 << 40 | number).to_bytes(6).hex(":")


class Cloud:
    def __init__(self, folder, launcher, calendar, age):
        folder.mkdir()
        arguments = {"ovs-vswitchd": ["--enable-dummy=override", "--disable-system"], "sb": ["--keep-history"]}
        self.host = Host(folder, launcher, "tests.growth.year_daemon", arguments)
        self._day = age.day
        self._calendar = calendar
        self._first_member = age.first_member
        self._offset_s = 0.0
        self._peaks = dict.fromkeys(DAEMONS, 0)
        self._largest_files = dict.fromkeys(SERVERS, 0)
        (folder / "divisor").write_text(str(calendar.divisor))
        (folder / "clock").write_bytes(OFFSET.pack(0))

    @property
    def age(self):
        return Age(self._day, self._first_member)

    def close(self):
        self.host.end()

    def build(self):
        """Create today's configuration."""
        host = self.host
        host.create()
        host.vsctl("add-br br-ex -- set Open_vSwitch . external_ids:ovn-bridge-mappings=public:br-ex")
        commands = [
            "ls-add public -- lsp-add-localnet-port public uplink public -- lr-add gateway",
            f"lrp-add gateway to-public {mac(1)} 172.24.0.1/16 -- lrp-set-gateway-chassis to-public hv",
            "lsp-add-router-port public to-gateway to-public",
            "set Logical_Switch_Port to-gateway options:nat-addresses=router",
            "--id=@dns create DNS records={} -- add Logical_Switch public dns_records @dns",
            "create Address_Set name=members -- create Address_Set name=notes",
            "acl-add public to-lport 1000 ip4.src==$members allow",
        ]
        self._dns = host.nbctl(" -- ".join(commands)).split()[0]
        members = range(self._first_member, self._first_member + MEMBERS)
        host.nbctl(" -- ".join(map(self._addition_of_member, members)))
        self._add_tenants()
        self._write_notes()

    def live_a_day(self):
        self._delete_tenants()
        self._day += 1
        self._add_tenants()
        for _ in range(REPLACEMENTS):
            self.replace_member()
        self._write_notes()
        for server in SERVERS:
            size = (self.host.folder / f"{server}.db").stat().st_size
            self._largest_files[server] = max(self._largest_files[server], size)
        self._pass_time(DAY_S)
        for daemon in DAEMONS:
            self.host.appctl(daemon, "version")

    def restart(self):
        """Stop and start all daemons, and note the most memory that each needs until the host has its flows."""
        self.host.stop(*reversed(DAEMONS))
        self.host.start(*SERVERS)
        self.host.start(*DAEMONS[len(SERVERS) :])
        self.host.nbctl("sync")
        self.host.nbctl("sync")
        for daemon, process in self.host.processes.items():
            status = Path(f"/proc/{process.pid}/status").read_text()
            self._peaks[daemon] = max(self._peaks[daemon], 1024 * int(re.search(r"VmHWM:\s*(\d+)", status)[1]))

    def suffer_outage(self):
        """Stop the central databases for some hours. Returns the lines that each daemon has logged meanwhile."""
        before = self._log_lines()
        self.host.stop("nb", "sb")
        northd, controller = (connect(f"unix:{self.host.folder}/ovn-{name}.ctl") for name in ("northd", "controller"))
        with closing(northd), closing(controller):
            for _ in range(self._calendar.outage_hours * HOUR_S // RETRY_S):
                self._pass_time(RETRY_S)
                for client in (northd, controller):
                    client.call("version", [], PATIENCE_S)
        lines = self._log_lines(since=before)
        self.host.start("nb", "sb")
        self._pass_time(RETRY_S)
        self.host.nbctl("sync")
        return lines

    def measure(self):
        """Live one more day, and make some more changes."""
        before = self._log_lines()
        self.live_a_day()
        log_lines = self._log_lines(since=before)
        # The least of several counts, because the number of loop iterations depends on how messages arrive.
        counts = [self._calls_for_a_change() for _ in range(3)]
        calls = {daemon: min(count[daemon] for count in counts) for daemon in DAEMONS}
        self._let_downloads_expire()
        censuses = {daemon: self.host.census(daemon) for daemon in DAEMONS}
        return Measurements(censuses, self._largest_files, self._peaks, calls, log_lines, self._largest_numbers())

    # Changes

    def _pass_time(self, seconds):
        """Move the clocks. A daemon notices that when it next wakes up."""
        self._offset_s += seconds
        with open(self.host.folder / "clock", "r+b", buffering=0) as clock:
            os.write(clock.fileno(), OFFSET.pack(self._offset_s))

    def _tenants(self):
        """Today's tenants. Their numbers have equal lengths in all days, so that names do not get longer."""
        return range(1000 + self._day * TENANTS, 1000 + (self._day + 1) * TENANTS)

    def _empty_networks(self):
        return [f"empty{self._day:03}-{number}" for number in range(EMPTY_NETWORKS)]

    def _add_tenants(self):
        """Add today's tenants and another chassis, and send a packet from each tenant's VM."""
        host = self.host
        host.sbctl(f"chassis-add peer{self._day:03} geneve {address('198.18.0.1', self._day)}")
        commands = [f"ls-add {name}" for name in self._empty_networks()]
        ports = []
        for number in self._tenants():
            router, vm = (address("10.0.0.0", 256 * number + last) for last in (1, 2))
            commands += [
                f"ls-add switch{number} -- lr-add router{number}",
                f"lrp-add router{number} in{number} {mac(4 * number)} {router}/24",
                f"lsp-add-router-port switch{number} out{number} in{number}",
                f"set Logical_Router router{number} options:chassis=hv",
                f"lsp-add switch{number} vm{number} -- lsp-set-addresses vm{number} {mac(4 * number + 1)},{vm}",
                f"pg-add group{number} vm{number} -- acl-add group{number} from-lport 1000 ip4.src=={vm} allow-related",
                f"lb-add lb{number} {address('172.17.0.0', number)}:80 {vm}:80 -- lr-lb-add router{number} lb{number}",
                f"lsp-add public guest{number}",
            ]
            ports.append(f"add-port br-int vm{number} -- set Interface vm{number} external_ids:iface-id=vm{number}")
        host.nbctl(" -- ".join(commands))
        host.vsctl(" -- ".join(ports))
        for number in self._tenants():
            host.vsctl(f"wait-until Interface vm{number} external_ids:ovn-installed=true")
            host.appctl("ovs-vswitchd", "netdev-dummy/receive", f"vm{number}", _datagram_of(number))

    def _delete_tenants(self):
        self.host.vsctl(" -- ".join(f"del-port vm{number}" for number in self._tenants()))
        self.host.sbctl(f"chassis-del peer{self._day:03}")
        commands = [f"ls-del {name}" for name in self._empty_networks()]
        for number in self._tenants():
            commands += [f"ls-del switch{number}", f"lr-del router{number}", f"pg-del group{number}"]
            commands += [f"lb-del lb{number}", f"lsp-del guest{number}"]
        self.host.nbctl(" -- ".join(commands))

    def _addition_of_member(self, number):
        public = address("172.24.1.0", number)
        return (
            f"lr-nat-add gateway dnat_and_snat {public} {address('192.168.0.0', number)} "
            f"-- add Address_Set members addresses {public} -- set DNS {self._dns} records:vm{number:04}={public}"
        )

    def replace_member(self):
        number = self._first_member
        self._first_member += 1
        public = address("172.24.1.0", number)
        self.host.nbctl(
            f"lr-nat-del gateway dnat_and_snat {public} -- remove Address_Set members addresses {public} "
            f"-- remove DNS {self._dns} records vm{number:04} -- {self._addition_of_member(number + MEMBERS)}"
        )

    def _write_notes(self):
        size = 50_000
        for number in range(MONTHLY_NOTES // self._calendar.days_in_month // size):
            row = {"external_ids": ["map", [["notes", f"{self._day} {number}".ljust(size, ".")]]]}
            update = {"op": "update", "table": "Address_Set", "where": [["name", "==", "notes"]], "row": row}
            assert self.host.transact("nb", update) == [{"count": 1}]
        self.host.nbctl("sync")

    # Measurements

    def _let_downloads_expire(self):
        """Run the timer of the servers' caches of recent downloads, once for each of their two generations."""
        for _ in range(2):
            self._pass_time(KEPT_S)
            for server in SERVERS:
                # The turn that answers the first request runs the timer, at the latest before the second is answered.
                self.host.appctl(server, "version")
                self.host.appctl(server, "version")

    def _log_lines(self, since=None):
        lines = {daemon: (self.host.folder / f"{daemon}.log").read_bytes().count(b"\n") for daemon in DAEMONS}
        return {daemon: lines[daemon] - since[daemon] for daemon in DAEMONS} if since else lines

    def _calls_for_a_change(self):
        for daemon in DAEMONS:
            self.host.appctl(daemon, "work/begin")
        self.replace_member()
        return {daemon: int(self.host.appctl(daemon, "work/end")) for daemon in DAEMONS}

    def _largest_numbers(self):
        host = self.host
        zones = host.appctl("ovn-controller", "ct-zone-list")
        groups = host.run("ovs-ofctl", "-O OpenFlow15 dump-groups br-int")
        texts = {
            "datapath key": host.sbctl("--bare --columns=tunnel_key list Datapath_Binding"),
            "port key": host.sbctl("--bare --columns=tunnel_key list Port_Binding"),
            "multicast group key": host.sbctl("--bare --columns=tunnel_key list Multicast_Group"),
            "OpenFlow port": host.vsctl("--bare --columns=ofport list Interface").replace("65534", ""),
            "conntrack zone": " ".join(re.findall(r"\d+$", zones, re.MULTILINE)),
            "OpenFlow group": " ".join(re.findall(r"group_id=(\d+)", groups)),
        }
        return {kind: max(map(int, text.split())) for kind, text in texts.items()}


def _datagram_of(tenant):
    """A packet from a tenant's VM to its load balancer."""
    return (
        f"eth(src={mac(4 * tenant + 1)},dst={mac(4 * tenant)}),eth_type(0x0800),"
        f"ipv4(src={address('10.0.0.0', 256 * tenant + 2)},dst={address('172.17.0.0', tenant)},proto=17,tos=0,ttl=64,"
        "frag=no),udp(src=4000,dst=80)"
    )
