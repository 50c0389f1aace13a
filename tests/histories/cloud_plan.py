"""The desired state of a simulated cloud (a "plan"), and the random steps that change it.

A plan is a dict of settings such as "host a0" or "cut node1 node2". A step changes one setting, and `Site` then updates
the network to match, so any list of steps is valid. A new feature needs a line in `CHANGES`, its commands in
`cloud_config.py`, and its expected behavior in `cloud_model.py`.
"""

from __future__ import annotations

from itertools import combinations, permutations

CENTRAL, HOSTS, STANDBY = "central", ("node1", "node2", "node3"), "node1"
"""`STANDBY` is the host that also runs a standby ovn-northd."""
TENANTS = "ab"
VMS = [f"{tenant}{number}" for tenant in TENANTS for number in range(4)]
FLAG = ("", "on")

_OF_VMS = {
    "port": ("", *"123"), "host": ("", *HOSTS, *HOSTS), "subnet": "01", "member": FLAG, "backend": FLAG, "secure": FLAG,
    "pinned": FLAG, "disabled": ("", "", "on"), "dynamic": FLAG,
}  # fmt: skip
_OF_TENANTS = {
    "switch0": ("", *"123"),
    "switch1": ("", *"123"),
    "router": ("", *"123"),
    "snat": FLAG,
    "balancer": FLAG,
    "ipv6": FLAG,
    "policy": ("", "members", "tcp", "udp", "strangers"),
    "gateways": [
        *map(" ".join, (*permutations(HOSTS, 1), *permutations(HOSTS, 2), *permutations(HOSTS))),
        *(f"only {h}" for h in HOSTS),
    ],
}
CHANGES = {
    **{f"{kind} {vm}": values for vm in VMS for kind, values in _OF_VMS.items()},
    **{f"{kind} {tenant}": values for tenant in TENANTS for kind, values in _OF_TENANTS.items()},
    **{f"floating {number}": ("", "a central", "a distributed", "b central", "b distributed") for number in range(4)},
    **{f"monitor-all {host}": FLAG for host in HOSTS},
}
"""The possible values of each setting. For a switch, router or port, the value is a generation number: changing it
deletes and re-creates the row.
"""

DAEMONS = [
    *(f"{daemon} {host}" for host in HOSTS for daemon in ("ovsdb-server", "ovs-vswitchd", "ovn-controller")),
    f"databases {CENTRAL}",
    f"ovn-northd {CENTRAL}",
    f"ovn-northd {STANDBY}",
]
FAULTS = {
    "kill": DAEMONS,
    "freeze": DAEMONS,
    "off": (CENTRAL, *HOSTS),
    "full": (CENTRAL, *HOSTS),
    "cable": (CENTRAL, *HOSTS),
    "cut": [" ".join(pair) for pair in combinations((CENTRAL, *HOSTS), 2)],
    "filter": (f"{STANDBY} 6641", *(f"{host} 6642" for host in HOSTS)),
}
"""The faults that last until a step ends them: each kind with its possible targets."""
HEALTHY = {f"{kind} {victim}": "" for kind, victims in FAULTS.items() for victim in victims}

EVENTS = {
    "reset": (CENTRAL, *HOSTS),
    "chassis-del": HOSTS,
    "del-flows": HOSTS,
    "compact": (CENTRAL, *HOSTS),
    "back-up": ("nb", "sb"),
    "restore": ("nb", "sb"),
    "hand-over": ("",),
    "sync": ("",),
}
"""The instantaneous events, each a method of `History`, with their possible arguments."""

ACCIDENTS = ("kill ovn-controller", "freeze ovn-controller", "kill ovsdb-server", "chassis-del", "exit", "reset")
"""Faults of a host's control plane that must not disturb any connection between VMs."""

START = {
    **dict.fromkeys(CHANGES, ""),
    **HEALTHY,
    **{
        f"{kind} {vm}": value
        for n, vm in enumerate(VMS)
        for kind, value in {
            "port": "1",
            "host": HOSTS[n // 2 % 3],
            "subnet": str(n // 2 % 2),
            "member": FLAG[n % 2],
            "backend": FLAG[n % 4 == 3],
            "dynamic": FLAG[n % 4 == 2],
        }.items()
    },
    **{f"{kind} {tenant}": "1" for tenant in TENANTS for kind in ("switch0", "switch1", "router", "snat", "balancer")},
    "gateways a": "node2 node3",
    "gateways b": "node3",
    "policy a": "members",
    "policy b": "strangers",
    "ipv6 a": "on",
    "floating 0": "a distributed",
}

PAUSES_S = (0.003, 0.003, 0.03, 0.03, 0.3, 0.3, 3, 12)


def draw(random, length=100):
    """Random steps. Each seed uses only some kinds of changes and faults, so that rare combinations come up."""
    kinds = ["host", *_some(random, sorted({key.split()[0] for key in CHANGES}))]
    faults = _some(random, sorted(HEALTHY))
    events = _some(random, sorted(EVENTS))
    steps = []
    active = []
    for dice in (random.random() for _ in range(length)):
        if dice < 0.42:
            kind = random.choice(kinds)
            key = random.choice([key for key in CHANGES if key.split()[0] == kind])
            steps.append([key, random.choice(CHANGES[key])])
        elif dice < 0.64 and len(active) > random.randrange(3):
            steps.append([active.pop(random.randrange(len(active))), ""])
        elif dice < 0.64:
            active.append(random.choice(faults))
            steps.append([active[-1], "on"])
        elif dice < 0.7:
            event = random.choice(events)
            steps.append([event, random.choice(EVENTS[event])])
        elif dice < 0.705:
            steps.append(["heal", ""])
            active.clear()
        else:
            steps.append(["traffic", random.choice(VMS)] if dice < 0.78 else ["wait", random.choice(PAUSES_S)])
    for _ in range(2):
        at = random.randrange(len(steps))
        steps.insert(at, ["slow-server", random.choice((0.0, 0.05, 0.3))])
    return [*steps, ["recover", ""], *random.choice(SCENARIOS)(random)]


def _split_gateways(random):
    first, second = random.sample(HOSTS, 2)
    cut = "cut " + " ".join(sorted((first, second)))
    return [
        [f"gateways {random.choice(TENANTS)}", f"{first} {second}"],
        ["wait", 20],
        [cut, "on"],
        ["wait", random.choice((5, 20))],
    ]


def port_returns_while_disconnected(random):
    vm = random.choice(VMS)
    host = random.choice(HOSTS)
    # Move all VMs and gateways off `host`, so that it gets no updates about the tenant and its latest transaction id is
    # older than the port's deletion.
    other = next(each for each in HOSTS if each != host)
    away = [
        *([f"host {each}", other] for each in VMS),
        *([f"gateways {tenant}", other] for tenant in TENANTS),
        [f"monitor-all {host}", ""],
    ]
    deleted = [[f"port {vm}", "1"], ["wait", 20], [f"port {vm}", ""], ["wait", 1], [f"host {vm}", host], ["wait", 1]]
    return [*away, *deleted, [f"filter {host} 6642", "on"], ["reset", host], [f"port {vm}", "1"], ["wait", 1]]


def _busy_cloud(random):
    return [["busy-cloud", f"{random.choice(VMS)} {random.choice(HOSTS)}"]]


def _accidents(random):
    pinned = [[f"pinned {vm}", "on"] for vm in VMS if random.random() < 0.5]
    return [*pinned, *(["accident", f"{random.choice(ACCIDENTS)}:{random.choice(HOSTS)}"] for _ in range(2))]


SCENARIOS = (_split_gateways, port_returns_while_disconnected, _busy_cloud, _accidents)
"""Step sequences that random steps would rarely form. One of them is appended to each seed's steps, and runs in the
network that those steps have built.
"""


def _some(random, things):
    return random.sample(things, random.randint(2, len(things)))


# Values derived from a plan

OUTSIDE = "172.16.0.1"
VIP = "10.9.9.9"
PORT = 80


def exists(plan, vm):
    """Whether the VM has a logical port."""
    return bool(plan[f"port {vm}"] and plan[f"switch{plan[f'subnet {vm}']} {vm[0]}"])


def incarnation(plan, vm):
    """The settings whose change makes the VM's port be deleted and re-created."""
    subnet = plan[f"subnet {vm}"]
    return subnet, plan[f"switch{subnet} {vm[0]}"], plan[f"port {vm}"], plan[f"dynamic {vm}"]


def mac(plan, vm):
    """The VM's MAC address, which changes with its port's generation.

    Both tenants use the same addresses, so that a leak between tenants is noticed.
    """
    return f"02:00:00:00:0{plan[f'port {vm}'] or 1}:1{vm[1]}"


def address(plan, vm):
    """The VM's IPv4 address. A dynamic address is recorded in the plan once ovn-northd has assigned it."""
    static = f"10.0.{plan[f'subnet {vm}']}.1{vm[1]}"
    return plan.get(f"assigned {vm}", static) if plan[f"dynamic {vm}"] else static


def address6(plan, vm):
    return f"fd00:a{plan[f'subnet {vm}']}::1{vm[1]}"


def public(tenant, offset=0):
    """The address of a tenant's router on the physical network.

    With `offset` 1, the tenant's public load balancer VIP.
    """
    return f"172.16.0.{10 + 10 * TENANTS.index(tenant) + offset}"


def floating(plan, vm):
    """The VM's floating IP, or "" if it has none. Floating IPs move between the tenants."""
    return f"172.16.0.10{vm[1]}" if plan[f"floating {vm[1]}"].startswith(vm[0]) and not plan[f"dynamic {vm}"] else ""


def backends(plan, tenant):
    chosen = [vm for vm in VMS if vm[0] == tenant and plan[f"backend {vm}"] and not plan[f"dynamic {vm}"]]
    return chosen if plan[f"balancer {tenant}"] else []


def has_ipv6(plan, vm):
    return bool(plan[f"ipv6 {vm[0]}"] and not plan[f"dynamic {vm}"])
