"""A random series of topology files with all keys, in which each file is a few edits away from the one before."""

from copy import deepcopy
from random import Random

SWITCHES = ("s1", "s2", "s3")
VMS = tuple(f"v{number}" for number in range(1, 9))
ROUTERS = {"r1": 10, "r2": 11}
"""The last byte of each router's outside address."""
GROUPS = ("g1", "g2")
COMMANDS = (
    "ovn-nbctl set NB_Global . options:ignore_lsp_down=false",
    "node1 ovn-nbctl acl-add s1 to-lport 5 'tcp.dst == 23' drop",
    "ovn-nbctl create Address_Set name=blocked addresses=192.0.2.7",
    "ovn-nbctl lsp-add s1 extra -- lsp-set-addresses extra unknown",
    "ovn-nbctl set Logical_Switch s1 other_config:mcast_snoop=true",
    "ovn-nbctl --id=@lb create Load_Balancer vips:10.200.0.1=10.200.0.2 -- add Logical_Switch s1 load_balancer @lb",
    "ovn-nbctl create Load_Balancer_Group name=all",
    "ovn-nbctl meter-add slow drop 5 pktps",
    "ovn-nbctl --id=@dns create DNS records:x.test=192.0.2.1 -- add Logical_Switch s1 dns_records @dns",
)


class Files:
    """Each choice is remembered under a name, and an edit forgets some of them."""

    def __init__(self, seed):
        self.random = Random(seed)
        self._choices = {}

    def edit(self):
        names = sorted(self._choices)
        for name in self.random.sample(names, min(len(names), self.random.choice((1, 3, 10, 40)))):
            del self._choices[name]
        return deepcopy(self._content())

    def _one(self, name, *values):
        if name not in self._choices:
            self._choices[name] = self.random.randrange(1000)
        return values[self._choices[name] % len(values)]

    def _some(self, name, values):
        return [value for value in values if self._one(f"{name} {value}", True, False)]

    def _table(self, name, **candidates):
        table = {key: self._one(f"{name} {key}", *values) for key, values in candidates.items()}
        return {key: value for key, value in table.items() if value is not None}

    def _content(self):
        inner = ["s1", *self._some("switch", SWITCHES[1:])]
        routers = {name: self._some(name, inner) for name in self._some("router", ROUTERS)}
        vms = {vm: self._one(f"{vm} on", *inner, "public") for vm in self._some("vm", VMS)}
        switches = {name: self._switch(name, any(name in each for each in routers.values())) for name in inner}
        switches["public"] = {"physical": "physnet", "subnet": ["203.0.113.0/24", "2001:db8:ff::/64"]}
        switches["public"] |= self._table("public", vlan=(None, 10, 20))
        groups = self._some("group", GROUPS)
        content = {
            "name": "net",
            "commands": self._some("command", COMMANDS),
            "switch": switches,
            "router": {name: self._router(name, on, vms) for name, on in routers.items()},
            "vm": {name: self._vm(name, on, switches, routers) for name, on in vms.items()},
            "group": {name: self._group(name, vms, groups) for name in groups},
            "balancer": {},
        }
        if backends := self._some("backend", [vm for vm, on in vms.items() if on != "public"]):
            addresses = ["203.0.113.80:80", "198.51.100.1:443", "[2001:db8:ff::80]:80"]
            is_dual = all(
                len(switches[vms[vm]]["subnet"]) == 2 and "address" not in content["vm"][vm] for vm in backends
            )
            keys = self._table("lb", check=(None, True), protocol=(None, "udp"))
            content["balancer"]["lb"] = {"address": addresses[: 2 + is_dual], "backends": backends, **keys}
        return content

    def _switch(self, name, is_routed):
        number = int(name[1]) + self._one(f"{name} renumbered", 0, 0, 0, 10)
        subnets = [f"10.{number}.0.0/24", *self._one(f"{name} ipv6", [], [f"fd00:{number}::/64"])]
        return {"subnet": subnets} | self._table(
            name,
            dhcp=(None, True),
            ipv6=(None, "slaac", "dhcpv6") if is_routed and len(subnets) == 2 else (None,),
            mtu=(None, 1400, 0),
            domain=(None, f"{name}.test", "all.test"),
            names=(None, {f"www-{name}": ["192.0.2.9", "2001:db8::9"]}),
            dns_servers=(None, "192.0.2.53", ["192.0.2.53", "192.0.2.54", "2001:db8::53"]),
            port_security=(None, True),
            router=(None, None, f"10.{number}.0.250"),
        )

    def _router(self, name, switches, vms):
        number = ROUTERS[name]
        behind = [vm for vm, on in vms.items() if on in switches]
        return {"switches": switches, "outside": [f"203.0.113.{number}/24", f"2001:db8:ff::{number}/64"]} | self._table(
            name,
            gateway=("node1", ["node1", "node2"], ["node2", "node1"], {"node1": 5}),
            snat=(None, False, ["10.0.0.0/8"]),
            routes=(None, {"192.0.2.0/24": ["203.0.113.250", "203.0.113.251"]}, {"::/0": "fe80::1"}),
            forward=(None, *({"tcp/2222": f"{vm}:22", "udp/53": vm} for vm in behind[:2])),
        )

    def _vm(self, name, on, switches, routers):
        number = int(name[1])
        stated = switches[on]["subnet"][0].replace(".0/24", f".{100 + number}")
        is_routed = any(on in each for each in routers.values())
        return {"switch": on} | self._table(
            name,
            address=(None, None, stated),
            mac=(None, None, f"52:54:00:00:00:0{number}"),
            port_security=(None, True, False),
            floating_ip=(None, f"203.0.113.{200 + number}") if is_routed else (None,),
            limit_in=(None, "10 Mbit/s", "500 kbit/s"),
            limit_out=(None, "1 Gbit/s"),
        )

    def _group(self, name, vms, groups):
        inbound = ["icmp", "tcp/80,443", "udp/5000-5100 from 10.0.0.0/8, fd00::/8", f"any from {groups[0]}"]
        outbound = ["udp/53 to 192.0.2.53", "tcp"]
        return {"vms": self._some(f"{name} member", vms)} | self._table(
            name,
            allow_in=(None, self._some(f"{name} in", inbound)),
            allow_out=(None, self._some(f"{name} out", outbound)),
            log=(None, True),
        )
