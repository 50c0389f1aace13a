"""Seeded settings, flows and frames."""

from typing import NamedTuple

from pyovn.packet.flow import ETH_QINQ, ETH_VLAN, ICMP, ICMPV6, TCP, UDP
from tests.kernels.counters import frames
from tests.kernels.counters.host import PORTS, TUNNELS, WIRE

VARIANTS = 4
"""A trial has this many packets with the same headers, but other values in them."""
TAG_TYPES = (
    (), (), (), (ETH_VLAN,), (ETH_VLAN,), (ETH_QINQ,), (ETH_VLAN, ETH_VLAN), (ETH_QINQ, ETH_VLAN),
    (ETH_QINQ, ETH_VLAN, ETH_VLAN),
)  # fmt: skip
VLAN_MODES = (
    "vlan_mode=trunk tag=[]",
    "vlan_mode=access tag=7",
    "vlan_mode=native-untagged tag=7",
    "vlan_mode=dot1q-tunnel tag=7",
)
PAYLOADS = ("ip", "ip", "ip", "ipv6", "ipv6", "mpls", "mpls", "arp", "llc")
PUSHES = ("push_vlan:0x8100,set_field:0x1064->vlan_vid", "push_vlan:0x88a8,set_field:0x10c8->vlan_vid")
ON_TAGS = ("pop_vlan", "set_field:0x1009->vlan_vid", "set_field:5->vlan_pcp", *(f"pop_vlan,{push}" for push in PUSHES))
PUSH_LABEL = "push_mpls:0x8847,set_field:77->mpls_label"
ON_PAYLOADS = {
    "ip": ("dec_ttl", "set_field:10.0.0.9->nw_dst", "set_field:10->ip_dscp", PUSH_LABEL),
    "ipv6": ("dec_ttl", "set_field:fd00::9->ipv6_dst", "set_field:10->ip_dscp", PUSH_LABEL),
    "mpls": ("dec_mpls_ttl", "set_field:77->mpls_label", "set_field:3->mpls_tc", PUSH_LABEL),
    "arp": ("set_field:2->arp_op", PUSH_LABEL),
}
OUTPUTS = ("output:2", "output:2", "output:2,output:3", "output(port=2,max_len=64)")


class Settings(NamedTuple):
    vlan_limit: int
    mtu: int
    commands: list[str]


class Trial(NamedTuple):
    name: str
    flows: list[str]
    port: str
    frames: list[bytes]
    settings: Settings = Settings(1, 1500, [])


def settings(random):
    vlan_limit = random.choice((1, 2))
    mtu = random.choice((68, 1500, 1500, 9000, 65535))
    flow_limit = random.choice((50, 200_000, 2**31 - 1))
    commands = [
        f"set open_vswitch . other_config:vlan-limit={vlan_limit} other_config:flow-limit={flow_limit}",
        f"set interface p3 mtu_request={mtu}",
        *(f"set port {port} {random.choice(VLAN_MODES)}" for port in PORTS),
    ]
    return Settings(vlan_limit, mtu, commands)


def trial(random, chosen):
    """Flows for the `Settings` in `chosen`, and frames that match them."""
    tag_types = random.choice(TAG_TYPES)
    payload = random.choice(PAYLOADS)
    tunnel = random.choice((*TUNNELS, *[None] * 9))
    size = random.choice((24, 24, 1400, min(chosen.mtu, 60_000) - random.choice((20, 28, 48))))
    form, build = _payload(random, payload, size)

    is_parsed = len(tag_types) <= chosen.vlan_limit and payload in ON_PAYLOADS
    flows = _flows(random, payload if is_parsed else "", form, is_tagged=bool(tag_types))
    # The switches' NORMAL actions differ for VLAN id 0, which has a test of its own.
    lowest_vid = int("normal" in str(flows))

    sent = []
    has_option = random.random() < 0.7
    for _ in range(VARIANTS):
        tags = b"".join(frames.tag(_tci(random, lowest_vid), tag_type) for tag_type in tag_types)
        option = random.randrange(1, 4) if has_option else None
        for part in build():
            frame = frames.MACS + tags + part
            sent.append(frames.tunnelled(tunnel, frame, option=option) if tunnel else frame)

    name = f"{payload} ({form}) of {size} bytes with tags {[f'{each:x}' for each in tag_types]} from {tunnel or 'p1'}"
    return Trial(name, flows, WIRE if tunnel else "p1", sent, chosen)


def _tci(random, lowest_vid):
    return random.choice((0, 0, 3, 7)) << 13 | random.choice((7, 7, lowest_vid, 4095, random.randrange(1, 4095)))


def _payload(random, payload, size):
    """The name of a form of the payload, and a function that returns the parts for one packet."""
    if payload == "arp":
        return "request", lambda: [frames.ARP]
    if payload == "llc":
        return "no type", lambda: [random.choice((frames.LLC, frames.PVST))]
    if payload == "mpls":
        depth = random.choice((1, 1, 2, 3))
        return f"depth {depth}", lambda: [frames.labels(random.sample(range(16, 9999), depth), frames.udp(size=size))]

    version = 4 if payload == "ip" else 6
    protocol = random.choice((UDP, TCP, ICMP if version == 4 else ICMPV6))
    form = random.choice(("plain", "plain", "options", "fragments"))

    def build():
        body = frames.transport(
            version, protocol, random.randrange(1024, 65536), max(size, 1400 * (form == "fragments"))
        )
        tos = random.choice((0, 0, 0x20))
        if form == "fragments":
            return frames.fragments(version, protocol, body, max(1280, len(body) // 16 * 8 + 8))
        if version == 4:
            return [frames.ipv4(protocol, body, tos=tos, options=b"\x94\x04\0\0" if form == "options" else b"")]
        extensions = random.choice(((0,), (60,), (0, 60))) if form == "options" else ()
        return [frames.ipv6(protocol, body, tos=tos, extensions=extensions)]

    return f"{form}, protocol {protocol}", build


def _flows(random, payload, form, *, is_tagged):
    """`payload` is empty if the switch cannot see it."""
    match = ",".join(filter(None, ("priority=5", payload, is_tagged and "vlan_tci=0x1000/0x1000")))
    changes = [random.choice((*PUSHES, "set_field:02:00:00:00:00:09->eth_src", *ON_TAGS * is_tagged))]
    if payload == "mpls" and random.random() < 0.4:
        changes.append("pop_mpls:0x0800" if form == "depth 1" else "pop_mpls:0x8847")
    elif payload:
        changes.append(random.choice(ON_PAYLOADS[payload]))
    changes = ",".join(random.sample(changes, random.randint(1, len(changes))))

    to_tunnel = f"set_field:6->tun_id,set_field:9->tun_metadata0,output:{random.choice(list(TUNNELS.values()))}"
    output = random.choice((*OUTPUTS, to_tunnel))
    actions = random.choice(
        ("drop", "normal", output, f"clone({changes},{output}),output:3", f"output:3,{changes},{output}")
        + (f"{changes},{output}",) * 3
    )
    if payload in ("ip", "ipv6") and random.random() < 0.3:
        return [f"{match},actions=ct(zone=3,table=1)", f"table=1,{match},ct_state=+trk,actions={actions}"]
    flows = [f"{match},actions={actions}"]
    if random.random() < 0.2:
        flows.append(
            f"priority=9,{random.choice(('dl_vlan=7', 'tun_metadata0=2', 'mpls,mpls_bos=0'))},actions=output:3"
        )
    return flows
