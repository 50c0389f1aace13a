"""ovs-ofctl against an in-process switch: flows, groups, meters, ports, and invalid input."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass, field

import pytest

from pyovn.cli.ofctl.call import OfctlWorld
from pyovn.cli.ofctl.monitor import SwitchWatcher
from pyovn.cli.ofctl.program import COMMANDS, run
from pyovn.core.machine import Opened
from pyovn.core.management import CommandError, Commands, Later
from pyovn.openflow.connection import Connection
from pyovn.openflow.versions import VERSION_NAMES, VERSIONS
from tests.vswitch.board import Board, make_board


class BoardSocket:
    """A fake socket to the OpenFlow management interface of the test switch's bridge br0."""

    def __init__(self, board: Board, versions: tuple[int, ...]) -> None:
        self.board = board
        self.connection = Connection.accepted(versions)
        self.session = board.switch.attach("br0", self.connection.channel)
        self.connection.receive(None, Opened("test"), 0.0)

    def sendall(self, data: bytes) -> None:
        self.connection.receive(None, data, 0.0)

    def recv(self, most: int) -> bytes:
        self.board.settle()
        return b"".join(effect for effect in self.connection.take() if isinstance(effect, bytes))

    def close(self) -> None:
        self.connection.channel.connected = False


@dataclass
class OfctlRunner:
    """Runs ovs-ofctl against a test switch.

    `files` has the contents of input files by name; the last run's stderr and exit status are kept.
    """

    board: Board = field(default_factory=lambda: make_board("p1", "p2"))
    files: dict[str, str] = field(default_factory=dict)
    versions: tuple[int, ...] = VERSIONS
    serve: Callable[[SwitchWatcher], int] | None = None
    stderr: list[str] = field(default_factory=list)
    status: int = 0

    def __call__(self, *argv: str) -> str:
        """Run a command line; returns its output, without numbers that depend on the time."""
        written: list[str] = []
        self.stderr.clear()
        world = OfctlWorld(
            lambda switch, suffix: BoardSocket(self.board, self.versions),
            lambda name: self.files[name].encode(errors="surrogateescape"),
            self.files.__contains__,
            written.append,
            lambda text: self.stderr.append(text.removeprefix("ovs-ofctl: ").rstrip("\n")),
            float,
            serve=self.serve,
        )
        self.status = run(argv, world)
        return re.sub(r"duration[=:][0-9.]+s|xid=0x\w+|idle_age=\d+, |reset_counts ", "", "".join(written))

    def flows(self) -> list[str]:
        """All flows without statistics."""
        return [line.strip() for line in self("-OOpenFlow14", "--no-stats", "dump-flows", "br0").splitlines()]


FLOWS = [
    # Each flow as it is added, and as Open vSwitch 3.7's ovs-ofctl then dumps it.
    ("in_port=1 actions=2", "in_port=1 actions=output:2"),
    ("in_port=p1 actions=p2", "in_port=1 actions=output:2"),
    (
        "priority=1,dl_src=02:00:00:00:00:01/ff:ff:ff:00:00:00 actions=mod_dl_dst:02:00:00:00:00:02,output:2",
        "priority=1,dl_src=02:00:00:00:00:00/ff:ff:ff:00:00:00 actions=set_field:02:00:00:00:00:02->eth_dst,output:2",
    ),
    ("dl_vlan=10,dl_vlan_pcp=3 actions=strip_vlan,output:1", "dl_vlan=10,dl_vlan_pcp=3 actions=pop_vlan,output:1"),
    ("dl_vlan=0xffff actions=NORMAL", "vlan_tci=0x0000/0x1fff actions=NORMAL"),
    ("dl_type=0x0800,nw_proto=6,tp_dst=22 actions=drop", "tcp,tp_dst=22 actions=drop"),
    (
        "table=3,cookie=0x55,idle_timeout=5,send_flow_rem,priority=0 actions=drop",
        "cookie=0x55, table=3, idle_timeout=5, send_flow_rem priority=0 actions=drop",
    ),
    (
        "ct_state=+trk+new,ip actions=ct(commit,zone=5,nat(src=10.0.0.1-10.0.0.9:100-200)),output:1",
        "ct_state=+new+trk,ip actions=ct(commit,zone=5,nat(src=10.0.0.1-10.0.0.9:100-200)),output:1",
    ),
    (
        "cookie=0x0, duration=1.2s, table=1, n_packets=5, n_bytes=7, idle_age=3, udp actions=resubmit(,2)",
        "table=1, udp actions=resubmit(,2)",
    ),
]


@pytest.mark.parametrize(("written", "shown"), FLOWS)
def test_add_flow_installs_flows_that_dump_flows_shows(written: str, shown: str) -> None:
    ofctl = OfctlRunner()
    ofctl("add-flow", "br0", written)
    assert ofctl.stderr == []
    assert ofctl.flows() == [shown]
    # The dumped form must be valid input, too.
    other = OfctlRunner()
    other("add-flow", "br0", shown)
    assert other.flows() == [shown]


WRONG = [
    ("tcp,tp_dts=80,actions=drop", 5, "unknown keyword tp_dts"),
    ("tcp,tp_dst=80", 14, "must specify an action"),
    ("tcp,actions=1,foo", 15, "unknown action foo"),
    ("  priority=70000,actions=drop", 3, 'invalid priority "70000"'),
    ("table=300,actions=drop", 1, 'unknown table "300"'),
    ("in_port=p9,actions=drop", 1, "p9: invalid or unknown port for in_port"),
    ("ip nw_ttl=5/1 actions=drop", 4, "5/1: invalid mask for field nw_ttl"),
    ("arp actions=ct(commit)", 13, "actions are invalid with specified match (OFPBAC_MATCH_INCONSISTENT)"),
    ("table=5 actions=goto_table:4", 17, "actions are invalid with specified match (OFPBIC_BAD_TABLE_ID)"),
    ("ip actions=set_field:1->ct_mark", 12, "cannot set CT fields outside of ct action"),
    ("actions=learn(in_port_oxm=123456)", 9, "123456: invalid or unknown port for in_port_oxm"),
    ("actions=learn(load:4->reg0[0..1])", 9, "4->reg0[0..1]: value does not fit into 2 bits"),
    (
        "udp,ip_frag=later actions=ct(commit,alg=tftp)",
        27,
        "actions are invalid with specified match (OFPBAC_MATCH_INCONSISTENT)",
    ),
    ("cookie=1/1 actions=drop", 1, "flow additions cannot use a cookie mask"),
]


@pytest.mark.parametrize(("flow", "column", "error"), WRONG)
def test_invalid_flow_changes_nothing(flow: str, column: int, error: str) -> None:
    ofctl = OfctlRunner(files={"flows": f"tcp actions=drop\n# a comment\n\n{flow}\nudp actions=drop\n"})
    ofctl("add-flow", "br0", flow)
    assert (ofctl.status, ofctl.stderr) == (1, [error])
    ofctl("add-flows", "br0", "flows")
    assert (ofctl.status, ofctl.stderr) == (1, [f"flows:4:{column}: {error}"])
    assert ofctl.flows() == []


def test_match_field_without_its_protocol_prerequisite_is_ignored_with_a_warning() -> None:
    ofctl = OfctlRunner()
    ofctl("add-flow", "br0", "tp_dst=80,actions=drop")
    assert ofctl.stderr[1:] == ["ofp_match|INFO| pre: tp_dst=80", "ofp_match|INFO|post: "]
    assert ofctl.flows() == ["actions=drop"]


def test_mod_flows_and_del_flows_apply_to_the_matching_flows() -> None:
    ofctl = OfctlRunner(files={"flows": "priority=5,tcp actions=1\nip actions=2\narp actions=1\n"})
    ofctl("add-flows", "br0", "flows")
    ofctl("mod-flows", "br0", "ip,actions=drop")
    assert sorted(ofctl.flows()) == ["arp actions=output:1", "ip actions=drop", "priority=5,tcp actions=drop"]
    ofctl("--strict", "del-flows", "br0", "tcp")
    assert len(ofctl.flows()) == 3
    ofctl("del-flows", "br0", "ip")
    assert ofctl.flows() == ["arp actions=output:1"]
    assert "flow_count=1" in ofctl("dump-aggregate", "br0")


def test_replace_flows_installs_the_flows_of_a_file() -> None:
    ofctl = OfctlRunner(files={"flows": "priority=5,tcp actions=output:1\nip actions=output:2\n"})
    ofctl("add-flow", "br0", "ip,actions=drop")
    ofctl("add-flow", "br0", "udp,actions=drop")
    differences = ["-ip actions=drop", "+ip actions=output:2", "-udp actions=drop", "+priority=5,tcp actions=output:1"]
    assert ofctl("diff-flows", "br0", "flows").splitlines() == differences
    assert ofctl.status == 2
    ofctl("replace-flows", "br0", "flows")
    assert ofctl("diff-flows", "br0", "flows") == ""
    assert ofctl.status == 0


def test_replace_flows_is_not_confused_by_a_file_named_like_the_bridge() -> None:
    ofctl = OfctlRunner(files={"br0": "not a flow\n", "flows": "ip actions=output:2\n"})
    ofctl("replace-flows", "br0", "flows")
    assert (ofctl.status, ofctl.stderr) == (0, [])
    assert ofctl.flows() == ["ip actions=output:2"]


def test_add_flows_with_the_bundle_option_installs_all_flows_or_none() -> None:
    ofctl = OfctlRunner(files={"flows": "ip actions=output:1\ntcp actions=group:9\n", "good": "ip actions=output:1\n"})
    ofctl("--bundle", "add-flows", "br0", "flows")
    assert ofctl.status == 1
    assert "actions=group:9" in ofctl.stderr[0]
    assert ofctl.flows() == []
    ofctl("--bundle", "add-flows", "br0", "good")
    assert ofctl.flows() == ["ip actions=output:1"]


GROUP = (
    "group_id=1,type=select,selection_method=hash,fields(ip_src,tcp_dst),bucket=bucket_id:0,weight:10,actions=output:1"
)


def test_groups_and_meters_are_added_and_deleted() -> None:
    ofctl = OfctlRunner()
    ofctl("-O", "OpenFlow15", "add-group", "br0", GROUP)
    ofctl(
        "-O",
        "OpenFlow15",
        "insert-buckets",
        "br0",
        "group_id=1,command_bucket_id=last,bucket=bucket_id:1,weight:5,actions=output:2",
    )
    assert ofctl("-O", "OpenFlow15", "dump-groups", "br0").splitlines()[1:] == [
        f" {GROUP},bucket=bucket_id:1,weight:5,actions=output:2"
    ]
    ofctl("-O", "OpenFlow13", "add-meter", "br0", "meter=1,kbps,burst,bands=type=drop,rate=1000,burst_size=100")
    assert ofctl("dump-meters", "br0").splitlines()[1:] == [
        "meter=1 kbps burst bands=",
        "type=drop rate=1000 burst_size=100",
    ]
    ofctl("add-flow", "br0", "actions=meter:1,output:2")
    assert ofctl("-OOpenFlow13", "--no-stats", "dump-flows", "br0").split() == ["actions=meter:1,output:2"]
    ofctl("del-groups", "br0")
    ofctl("del-meters", "br0")
    assert "group_id" not in ofctl("-O", "OpenFlow13", "dump-groups", "br0")
    assert "meter=" not in ofctl("dump-meters", "br0")


def test_mod_port_changes_the_port_config_that_dump_ports_desc_shows() -> None:
    ofctl = OfctlRunner()
    ofctl("mod-port", "br0", "p1", "no-flood")
    shown = ofctl("dump-ports-desc", "br0", "p1").splitlines()
    assert shown[1].startswith(" 1(p1): addr:")
    assert shown[2] == "     config:     NO_FLOOD"
    assert " 2 ports" not in ofctl("dump-ports", "br0", "p2")
    ofctl("mod-port", "br0", "p1", "sideways")
    assert ofctl.stderr[0].startswith("unknown mod-port command 'sideways'; there are up, down")


def test_help_shows_every_command() -> None:
    text = OfctlRunner()("--help")
    assert [name for name in COMMANDS if f"  {name} " not in text] == []


@pytest.mark.parametrize("version", VERSION_NAMES.values())
def test_flows_round_trip_in_every_openflow_version(version: str) -> None:
    ofctl = OfctlRunner(
        files={
            "flows": (
                "table=2,udp actions=mod_tp_dst:53,mod_vlan_vid:5,load:1->reg0[3],2\ndl_vlan=0xffff actions=controller"
            )
        }
    )
    ofctl("-O", version, "add-flows", "br0", "flows")
    assert (ofctl.stderr, len(ofctl.flows())) == ([], 2)
    assert (ofctl("-O", version, "diff-flows", "br0", "flows"), ofctl.status) == ("", 0)


def test_del_flows_refuses_a_cookie_without_a_mask() -> None:
    ofctl = OfctlRunner()
    ofctl("add-flow", "br0", "cookie=7,actions=drop")
    ofctl("del-flows", "br0", "cookie=8")
    assert ofctl.stderr == ["cannot set cookie (to match on a cookie, specify a mask, e.g. cookie=8/-1)"]
    assert ofctl("--no-stats", "dump-flows", "br0", "cookie=8/-1") == ""
    assert ofctl.flows() == ["cookie=0x7, actions=drop"]


def test_openflow_version_is_negotiated_unless_an_option_fixes_it() -> None:
    ofctl = OfctlRunner(versions=(4, 6))
    assert ofctl("dump-flows", "br0") == "OFPST_FLOW reply (OF1.3) ():\n"
    ofctl("-OOpenFlow10", "dump-flows", "br0")
    assert ofctl.stderr == [
        "br0: version negotiation failed (we support OpenFlow10, peer supports OpenFlow13, OpenFlow15)"
    ]


def test_dump_flows_supports_the_names_rsort_and_color_options() -> None:
    ofctl = OfctlRunner(files={"flows": "in_port=1 actions=2\nactions=drop\nin_port=2 actions=1"})
    ofctl("add-flows", "br0", "flows")
    shown = ofctl("--names", "--no-stats", "--rsort=in_port", "dump-flows", "br0")
    assert shown == " in_port=p2 actions=output:p1\n in_port=p1 actions=output:p2\n actions=drop\n"
    colored = (
        ofctl("--color=always", "--no-stats", "dump-flows", "br0", "in_port=1").replace("\33[K", "").replace("\33", "")
    )
    assert colored == " [36min_port=[m1 [1;31mactions=[m[33moutput:[m2\n"


def test_bundle_command_applies_groups_and_flows_and_rejects_other_message_types() -> None:
    ofctl = OfctlRunner(
        files={
            "all": "group add group_id=9,type=all,bucket=output:1\nflow add ip actions=group:9",
            "bad": "flow delete\nmeter 1",
        }
    )
    ofctl("bundle", "br0", "all")
    ofctl("bundle", "br0", "bad")
    assert ofctl.stderr == ["bad:2:1: Unsupported bundle message type: meter"]
    ofctl("--read-only", "del-flows", "br0")
    assert ofctl.flows() == ["ip actions=group:9"]


def test_monitor_prints_the_packet_in_caused_by_ofctl_packet_out() -> None:
    frame = OfctlRunner()("compose-packet", "--bare", "udp,nw_src=10.0.0.1,udp_dst=53", "abcd")

    def serve(watcher: SwitchWatcher) -> int:
        commands = Commands()
        watcher.offer(commands)
        with pytest.raises(CommandError, match="too short"):
            commands.call("ofctl/send", ["0102"])
        commands.call("ofctl/packet-out", [f"in_port=p1 packet={frame} actions=controller(userdata=01.02)"])
        barrier = commands.call("ofctl/barrier", [])
        watcher.client.receive()
        watcher.print_received()
        return 0 if isinstance(barrier, Later) and barrier.done else 1

    ofctl = OfctlRunner(serve=serve)
    ofctl("monitor", "br0", "65535")
    (packet_in,) = [text.splitlines() for text in ofctl.stderr if text.startswith("NXT_PACKET_IN2")]
    assert (ofctl.status, packet_in[1]) == (0, " userdata=01.02")
    assert "nw_src=10.0.0.1" in packet_in[2] and "tp_dst=53 udp_csum:" in packet_in[2]


def test_ofp_parse_pcap_finds_the_openflow_messages_in_a_capture() -> None:
    ofctl = OfctlRunner()
    ofctl.files["one"] = ofctl(
        "compose-packet", "--pcap", "tcp,nw_dst=10.0.0.2,tcp_src=5,tcp_dst=6653", "0414000800000007 0414"
    )
    assert ofctl("ofp-parse-pcap", "one") == "0.0.0.0.5 > 10.0.0.2.6653:\nOFPT_BARRIER_REQUEST (OF1.3) ():\n"
    assert ofctl("ofp-parse-pcap", "one", "80") == ""


@pytest.mark.parametrize("name", COMMANDS)
def test_every_ofctl_command_succeeds_or_prints_an_error_for_arbitrary_arguments(name: str) -> None:
    words = ("", "1", "-", "{0}", "x=(²", "OpenFlow13", "99999999999")
    ofctl = OfctlRunner(files=dict.fromkeys((*words, "br0"), "x(\0\n"))
    for arguments in (
        [*first, *[word] * count]
        for word in words
        for count in range(3)
        for first in ([], ["br0"])
        if count or not word
    ):
        ofctl(name, *arguments)
        assert ofctl.status == 0 or ofctl.stderr, arguments


def test_mod_flows_can_add_a_flow_with_a_cookie() -> None:
    ofctl = OfctlRunner()
    sent = ofctl("-Fnxm", "-mmmmmm", "mod-flows", "br0", "in_port=1,actions=2")
    assert bytes.fromhex(sent.replace("0x", "0"))[16:24] == bytes(8)
    assert ofctl.flows() == ["in_port=1 actions=output:2"]


def test_high_verbosity_prints_the_bytes_of_openflow_messages() -> None:
    ofctl = OfctlRunner()
    sent = ofctl("-mmmmmm", "add-flow", "br0", "actions=2")
    assert ofctl("ofp-print", sent.replace("0x", "0")).startswith("OFPT_FLOW_MOD")
    assert "\n00000000  01 11 " in ofctl("-mmmm", "dump-flows", "br0")


def test_selection_fields_of_a_group_are_printed_in_canonical_order() -> None:
    group = "group_id=1,type=select,selection_method=hash,fields(tcp_src,nw_proto)"
    assert "fields(nw_proto,tcp_src)" in OfctlRunner()("-OOpenFlow15", "parse-group", group)


@pytest.mark.parametrize("command", ["add-flows", "replace-flows"])
@pytest.mark.parametrize(
    ("flow", "error"),
    [
        ("actions=1,clone(group:9)", "17: group 9 does not exist (OFPBAC_BAD_OUT_GROUP)"),
        ("actions=meter:9", "9: meter 9 does not exist (OFPMMFC_INVALID_METER)"),
        ("ip,tun_metadata9=1 actions=1", "4: tun_metadata9 has no option (NXFMFC_INVALID_TLV_FIELD)"),
    ],
)
def test_flow_file_that_uses_a_missing_group_meter_or_tunnel_option_changes_nothing(
    command: str, flow: str, error: str
) -> None:
    ofctl = OfctlRunner(files={"flows": f"tun_metadata1=1 actions=meter:1,group:1\n{flow}\n"})
    ofctl("add-group", "br0", "group_id=1,type=all")
    ofctl("add-meter", "br0", "meter=1,pktps,band=type=drop,rate=5")
    # Upstream's ovs-save writes an empty list for a bridge without options.
    ofctl("add-tlv-map", "br0", "")
    ofctl("add-tlv-map", "br0", "{class=1,type=1,len=4}->tun_metadata1")
    ofctl("add-flow", "br0", flow)
    assert error.rpartition("(")[2].rstrip(")") in ofctl.stderr[0]
    ofctl(command, "br0", "flows")
    assert (ofctl.status, ofctl.stderr) == (1, [f"flows:2:{error}"])
    assert ofctl.flows() == []


def test_error_quotes_the_refused_flow() -> None:
    ofctl = OfctlRunner(files={"flows": "table=254,arp actions=1\n" + "ip actions=1\n" * 300})
    ofctl("add-flows", "br0", "flows")
    assert ofctl.stderr[0].endswith("ADD table:254 arp actions=output:1")


def test_only_flows_that_match_header_fields_imply_the_ethernet_packet_type() -> None:
    ofctl = OfctlRunner()
    ofctl.board.add("arp actions=1", "in_port=1 actions=2")
    assert ofctl("--no-stats", "dump-flows", "br0", "packet_type=(0,0)") == " arp actions=output:1\n"


def test_flow_format_option_alone_selects_the_matching_openflow_version() -> None:
    assert OfctlRunner()("-F", "OXM-OpenFlow13", "dump-flows", "br0").startswith("OFPST_FLOW reply (OF1.3)")


@pytest.mark.parametrize(
    ("command", "error"), [("insert", "insert-bucket needs OpenFlow 1.5"), ("remove", "none of the usable flow")]
)
def test_bucket_commands_are_refused_in_openflow_13(command: str, error: str) -> None:
    ofctl = OfctlRunner()
    ofctl("-OOpenFlow13", f"{command}-buckets", "br0", "group_id=1,command_bucket_id=last")
    assert ofctl.stderr[0].startswith(error)
