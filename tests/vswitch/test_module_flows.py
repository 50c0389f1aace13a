"""The flows that the kernel module gets for tags, labels and tunnel options. tests/kernels/counters/ tries them."""

import struct
from types import SimpleNamespace

import pytest

from pyovn.packet import slot
from pyovn.packet.flow import ETH_QINQ, ETH_VLAN
from pyovn.runtime.linux.netlink import attribute
from pyovn.vswitch.datapath.module import conntrack
from pyovn.vswitch.datapath.module.actions import Encoder, Kernel, Unsupported
from pyovn.vswitch.datapath.module.flow_text import actions_text, match_text
from pyovn.vswitch.datapath.module.key_shapes import ParsedKey, kernel_mask
from pyovn.vswitch.datapath.module.uapi import Key, Tunnel
from pyovn.vswitch.xlate.translate import translate
from tests.vswitch.board import make_board, udp
from tests.vswitch.module_keys import key_of, masked, tunnel_of

IP = attribute(Key.ETHERTYPE, b"\x08\0") + attribute(Key.IPV4, bytes(8) + bytes((99, 0, 64, 0)))
LLC = b""


def tagged(inner, tag_type=ETH_VLAN, tci=0x7007):
    tag = attribute(Key.ETHERTYPE, tag_type.to_bytes(2)) + attribute(Key.VLAN, tci.to_bytes(2))
    return tag + attribute(Key.ENCAP, inner)


def labelled(*entries):
    return attribute(Key.ETHERTYPE, b"\x88\x47") + attribute(Key.MPLS, struct.pack(f">{len(entries)}I", *entries))


def kernel_flow(rule, key, vlan_limit=2):
    """The match, or None if there is none, and the actions before the output."""
    board = make_board("p1")
    board.add(f"{rule}in_port")
    ofproto = board.switch.ofproto
    parsed = ParsedKey(key, vlan_limit)
    megaflow, _ = translate(ofproto, ofproto.ingress_ports["p1"].point, parsed.flow)
    encoder = Encoder(Kernel(lambda port: 0, None, None, 0), parsed.flow, 0, parsed.shape.tag_types)
    actions = encoder.encode(megaflow.actions)
    mask = kernel_mask(parsed.shape, (*megaflow.mask, *encoder.needs.items()), True)
    return mask and match_text(key, mask.attributes, {}), actions_text(actions, {})


@pytest.mark.parametrize(
    ("rule", "key", "expected"),
    [
        ("actions=push_vlan:0x88a8,mod_vlan_vid:9,", IP, "push_vlan(tpid=0x88a8,vid=9,pcp=0)"),
        ("actions=push_vlan:0x8100,mod_vlan_vid:9,", tagged(IP), "push_vlan(vid=9,pcp=0)"),
        ("actions=mod_vlan_vid:9,", tagged(IP), "pop_vlan,push_vlan(vid=9,pcp=3)"),
        ("actions=mod_vlan_vid:9,", tagged(IP, ETH_QINQ), "pop_vlan,push_vlan(tpid=0x88a8,vid=9,pcp=3)"),
        ("dl_vlan=7,actions=pop_vlan,push_vlan:0x8100,", tagged(IP, ETH_QINQ), "pop_vlan,push_vlan(vid=0,pcp=0)"),
        (
            "ip,actions=push_vlan:0x8100,dec_ttl,",
            tagged(IP),
            "pop_vlan,set(ipv4(ttl=63)),push_vlan(vid=7,pcp=3),push_vlan(vid=0,pcp=0)",
        ),
        (
            "mpls,actions=pop_mpls:0x0800,",
            tagged(labelled(0x5140)),
            "pop_vlan,pop_mpls(eth_type=0x800),push_vlan(vid=7,pcp=3),recirc(0x1)",
        ),
        ("mpls,actions=dec_mpls_ttl,", labelled(0x5140), "set(mpls(label=0/0x0,tc=0/0,ttl=63/0xff,bos=0/0))"),
    ],
)
def test_actions_on_tags_and_labels(rule, key, expected):
    assert kernel_flow(rule, key)[1] == expected


def test_label_on_a_frame_without_a_type_is_left_to_the_slow_path():
    with pytest.raises(Unsupported):
        kernel_flow("actions=push_mpls:0x8847,", LLC)


@pytest.mark.parametrize(
    ("rule", "key", "expected"),
    [
        ("actions=", tagged(LLC), "eth_type(0x8100),vlan(),encap(eth_type(0/0xffff))"),
        ("dl_vlan=7,actions=", tagged(LLC), "eth_type(0x8100),vlan(vid=7),encap(eth_type(0/0xffff))"),
        ("actions=mod_vlan_vid:9,", tagged(LLC), "eth_type(0x8100),vlan(vid=7,pcp=3),encap(eth_type(0/0xffff))"),
        ("actions=", labelled(0x5040, 0x6140), "eth_type(0x8847)"),
        ("actions=", labelled(), None),
        ("actions=", tagged(tagged(b"", 0, 0)), None),
    ],
)
def test_kernel_matches_only_the_bits_of_tags_and_labels_that_matter(rule, key, expected):
    assert kernel_flow(rule, key)[0] == expected


def test_values_of_geneve_options_are_matched_only_if_they_were_read():
    def key(options):
        return key_of(tunnel=tunnel_of(5, Tunnel.CSUM) + attribute(Tunnel.GENEVE_OPTS, bytes.fromhex(options)))

    one, other = key("01028001 00000001"), key("01028001 00000002")
    assert masked(one, {}) == masked(other, {})
    assert masked(one, {slot.TUN_METADATA0: 3}) != masked(other, {slot.TUN_METADATA0: 3})
    assert masked(key("01020100 01020200"), {}) != masked(key("01020100 01028200"), {})


@pytest.mark.parametrize("actions", ["push_vlan:0x8100,in_port", "clone(push_vlan:0x8100,in_port)"])
def test_python_datapath_also_gives_a_new_tag_its_own_type(actions):
    board = make_board("p1")
    board.add(f"dl_vlan=7,actions=pop_vlan,{actions}")
    frame = udp("10.0.0.1", "10.0.0.2", 1, 2)
    sent = frame[:12] + b"\x88\xa8\0\7" + frame[12:]
    for _ in range(3):
        assert board.send("p1", sent) == [("p1", frame[:12] + b"\x81\0\0\0" + frame[12:])]


def test_only_changed_timeout_policies_are_written(monkeypatch):
    written = []
    channel = SimpleNamespace(request=lambda kind, flags, body: written.append(body), send=list)
    monkeypatch.setattr(conntrack, "Channel", lambda protocol: channel)
    connections = conntrack.KernelConnections(None)
    policies = {zone: {"udp_single": 5} for zone in range(10)}
    counts = []
    for wanted in (policies, policies | {3: {"udp_single": 6}}, {}, policies):
        written.clear()
        connections.set_timeouts(wanted)
        counts.append(len(written))
    # Each policy is written for IPv4 and for IPv6.
    assert counts == [20, 2, 0, 20]
