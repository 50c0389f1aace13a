"""Gives Open vSwitch and pyovn the same seeded settings, flows and frames, and compares what the kernel does for each.

`PYOVN_KERNEL_SEEDS=0:100` runs more seeds. `PYOVN_REFERENCE` selects an Open vSwitch other than Debian's.
"""

import os
import re
import signal
from collections import Counter
from contextlib import ExitStack, closing
from itertools import product
from random import Random
from typing import NamedTuple

import pytest

from pyovn.packet.flow import UDP
from tests.kernels.counters import trials
from tests.kernels.counters.frames import GRE, MACS, fragments, tag, transport, tunnelled, udp
from tests.kernels.counters.host import THEIRS, WIRE, Host

pytestmark = [pytest.mark.long, pytest.mark.integration]

SEEDS = range(*map(int, os.environ.get("PYOVN_KERNEL_SEEDS", "0:12").split(":")))
TRIALS = 12
TAG_TYPES = (b"\x81\0", b"\x88\xa8")


@pytest.fixture(scope="module")
def hosts(tmp_path_factory):
    with ExitStack() as stack:
        made = {}
        for kind in (THEIRS, "module", "ebpf"):
            made[kind] = stack.enter_context(closing(Host(tmp_path_factory.mktemp("host"), kind)))
            made[kind].start()
        yield made


class Seen(NamedTuple):
    """What one switch does in a trial."""

    first: list
    """The frames that leave the switch for each frame of the trial, when the cache is empty."""
    by_kernel: list
    """The same for a repetition while the switch is stopped."""
    upcalls: int
    """The module's misses during that repetition."""
    flows: Counter
    """The number of kernel flows for each recirculation id."""
    refused: int
    dump: str


def observe(host, trial):
    def misses():
        return host.counters().misses if host.kind != "ebpf" else 0

    host.set_flows(*trial.flows)
    host.appctl("fdb/flush")
    host.appctl("revalidator/purge")
    first = host.exchange(trial.port, trial.frames)
    if "normal" in str(trial.flows):
        # Learning an address may have removed a megaflow.
        host.exchange(trial.port, trial.frames)
    with host.paused():
        before = misses()
        by_kernel = host.exchange(trial.port, trial.frames)
        upcalls = misses() - before

    dump = host.appctl("dpctl/dump-flows")
    kernel_dump = host.appctl("dpctl/dump-flows", "--kernel") if host.kind == "module" else dump
    flows = Counter(re.findall(r"^recirc_id\((\w+)\)", kernel_dump, re.MULTILINE))
    return Seen(first, by_kernel, upcalls, flows, dump.count("slow_path:refused"), dump)


def mishandles_mpls(trial, theirs):
    """Whether Open vSwitch is no oracle for a trial, so that pyovn's two datapaths must agree with each other.

    It drops a tagged frame whose label it should push or pop, and a frame that should get a fourth label. If it changes
    a part of a label, it gives all frames of the megaflow the rest of the first one's.
    """
    is_refused = theirs.upcalls and re.search("(push|pop)_mpls", str(trial.flows))
    is_too_deep = "depth 3" in trial.name and "push_mpls" in str(trial.flows)
    return is_refused or is_too_deep or "set(mpls(" in theirs.dump


def damages_frame(trial, theirs):
    """Whether Open vSwitch sets IP fields behind a tag that it has pushed onto another. Linux 6.12 misplaces them."""
    return count_tags(trial.frames[0]) and re.search(r"push_vlan((?!pop_vlan).)*set\(ipv", theirs.dump)


def count_tags(frame):
    """The number of VLAN tags behind a trial's Ethernet addresses, also inside a tunnel."""
    found = re.search(rb"\x02\0{4}\x02\x02\0{4}[\x01\x09]((?:(?:\x81\0|\x88\xa8)..)*)", frame, re.DOTALL)
    return len(found[1]) // 4


def pushes_third_tag(trial, module):
    """Whether a tag is pushed onto two parsed ones. Open vSwitch then loses the inner tag, and eBPF the frame."""
    has_three = any(count_tags(frame) > 2 for each in module.first for _, frame in each)
    return has_three and trial.settings.vlan_limit == 2 and "push_vlan" in module.dump


def module_differences(trial, ours, theirs):
    is_slow = "slow_path(action)" in theirs.dump
    if ours.by_kernel != ours.first and not is_slow:
        yield f"the kernel forwards other frames than the slow path: {contrast(ours.by_kernel, ours.first)}"
    if ours.upcalls and not is_slow:
        yield f"{ours.upcalls} upcalls, and {theirs.upcalls} for Open vSwitch"
    if ours.upcalls and "slow_path:" not in ours.dump:
        yield "the dump hides the slow path"
    if ours.refused:
        yield f"{ours.refused} refused flows"
    if mishandles_mpls(trial, theirs) or damages_frame(trial, theirs) or pushes_third_tag(trial, ours):
        return

    if ours.first != theirs.first:
        yield f"other frames arrive: {contrast(ours.first, theirs.first)}"
    if "normal" in str(trial.flows) and "set port p1 vlan_mode=dot1q-tunnel tag=7" in trial.settings.commands:
        # Only pyovn's megaflows match the priority of the customer's tag. Each must still be one kernel flow.
        has_too_many = ours.flows.total() > max(theirs.flows.total(), ours.dump.count("\n"))
    elif len(ours.flows) > len(theirs.flows):
        # After some pushes and pops, only pyovn parses the frame again. That adds one flow for each megaflow.
        has_too_many = ours.flows["0"] > theirs.flows["0"] or ours.flows.total() > ours.dump.count("\n")
    else:
        has_too_many = ours.flows.total() > theirs.flows.total()
    if has_too_many:
        yield f"kernel flows: {ours.flows} instead of {theirs.flows}"


def alike_on_ebpf(trial, arrivals):
    """The arrivals, without the details in which eBPF differs from the module."""
    for port, received in arrivals:
        frame = received
        if port == WIRE and count_tags(frame) > 1:
            # Behind two tags, Linux 6.1 takes the outer ECN bits from the wrong place, also for Open vSwitch.
            frame = frame[:15] + bytes((frame[15] & ~3,)) + frame[16:]
        if port == "p2" and "max_len=64" in str(trial.flows):
            # The module does not count the outer tag when it truncates a frame.
            yield port, frame[:64]
        elif port == WIRE and frame[36:38] == (6081).to_bytes(2):
            # eBPF cannot set Geneve's flag for critical options.
            yield port, frame[:43] + bytes((frame[43] & ~0x40,)) + frame[44:]
        elif port != "p3" or not 0 < len(frame) - 14 - 4 * (frame[12:14] in TAG_TYPES) - trial.settings.mtu <= 4:
            # Linux lets eBPF exceed the MTU by the size of a tag.
            yield port, frame


def ebpf_differences(trial, ebpf, module):
    labels_fragments = "fragments" in trial.name and re.search(r"ct\(.*push_mpls", str(trial.flows))
    if labels_fragments or pushes_third_tag(trial, module):
        # `test_known_difference` has both.
        return
    found, by_kernel, expected = (
        [sorted(alike_on_ebpf(trial, each)) for each in results]
        for results in (ebpf.first, ebpf.by_kernel, module.first)
    )
    if found != expected:
        yield f"eBPF: other frames arrive: {contrast(found, expected)}"

    # The manual lists these actions, uncovered tags, floods of tracked fragments and GRE as traffic that takes the slow
    # path.
    is_slow = "slow_path:action" in ebpf.dump and re.search("_mpls|>mpls_|arp_op|max_len", str(trial.flows))
    has_unparsed_tag = count_tags(trial.frames[0]) > trial.settings.vlan_limit
    uncovers_tag = "slow_path:match" in ebpf.dump and has_unparsed_tag and "pop_vlan" in str(trial.flows)
    floods_fragments = "fragments" in trial.name and re.search(r"ct\(.*(normal|output.*output)", str(trial.flows))
    if is_slow or uncovers_tag or floods_fragments or is_gre(trial.port, trial.frames[0]):
        return
    expected = [[arrival for arrival in each if not is_gre(*arrival)] for each in found]
    if by_kernel != expected:
        yield f"eBPF: the kernel forwards other frames than the slow path: {contrast(by_kernel, expected)}"


def is_gre(port, frame):
    return port == WIRE and frame[23] == GRE


def contrast(found, expected):
    """Describe the first difference between two lists of results."""

    def describe(arrivals):
        return [f"{port}: {len(frame)} bytes {frame[42 * (port == WIRE) :][12:60].hex()}" for port, frame in arrivals]

    one, other = next(map(Counter, pair) for pair in zip(found, expected) if pair[0] != pair[1])
    extra, missing = one - other, other - one
    pairs = (zip(ours, theirs) for (_, ours), (_, theirs) in zip(extra, missing))
    changes = [f"{at}: {a:02x}/{b:02x}" for pair in pairs for at, (a, b) in enumerate(pair) if a != b]
    return f"bytes {changes[:4]} in {describe(extra)} instead of {describe(missing)}"


def compare(hosts, trial):
    """The lines that report a trial's differences, if it has any."""
    theirs, module, ebpf = (observe(host, trial) for host in hosts.values())
    found = [*module_differences(trial, module, theirs), *ebpf_differences(trial, ebpf, module)]
    return found and ["", trial.name, *trial.flows, *found, "Open vSwitch: " + theirs.dump.partition("\n")[0]]


@pytest.mark.parametrize("seed", SEEDS)
def test_frames(hosts, seed):
    random = Random(seed)
    settings = trials.settings(random)
    for host in hosts.values():
        host.vsctl(*settings.commands)
    reports = [line for _ in range(TRIALS) for line in compare(hosts, trials.trial(random, settings))]
    if reports:
        pytest.fail("\n".join([" -- ".join(settings.commands), *reports]), pytrace=False)


@pytest.mark.parametrize("vlan_limit", [1, 2])
@pytest.mark.parametrize("kind", ["module", "ebpf"])
def test_flow_for_the_headers_behind_a_removed_tag_takes_no_other_frame(hosts, kind, vlan_limit):
    host = hosts[kind]
    host.vsctl(f"set open_vswitch . other_config:vlan-limit={vlan_limit}")
    host.set_flows("dl_vlan=100,actions=pop_vlan,resubmit(,1)", "table=1,udp,udp_src=1000,actions=2")
    allowed, denied = (MACS + tag(7) * vlan_limit + udp(port) for port in (1000, 2000))
    sent = [MACS + tag(100) + frame[len(MACS) :] for frame in (allowed, denied)]
    assert host.exchange("p1", sent) == [[("p2", allowed)], []]


KNOWN_DIFFERENCES = {
    "Open vSwitch keeps a priority tag between trunks": (THEIRS, ["actions=normal"], [tag(0x6000) + udp()]),
    "eBPF drops a frame that gets a third tag": ("ebpf", ["actions=push_vlan:0x8100,2"], [tag(7) + tag(8) + udp()]),
    "eBPF sends a reassembled packet whole if it gets a label": (
        "ebpf",
        ["ip,actions=ct(table=1)", "table=1,actions=push_mpls:0x8847,2"],
        list(fragments(4, UDP, transport(4, UDP, size=1400), 1280)),
    ),
}


@pytest.mark.xfail(strict=True, reason="a rare, known difference")
@pytest.mark.parametrize("name", KNOWN_DIFFERENCES)
def test_known_difference(hosts, name):
    other, flows, parts = KNOWN_DIFFERENCES[name]
    trial = trials.Trial(name, flows, "p1", [MACS + part for part in parts])
    results = []
    for host in (hosts["module"], hosts[other]):
        host.vsctl("set port p1 vlan_mode=trunk tag=[]", "set open_vswitch . other_config:vlan-limit=2")
        results.append(observe(host, trial).first)
    assert results[0] == results[1]


@pytest.mark.xfail(strict=True, reason="eBPF receives GRE on a raw socket, so Linux's ip_gre module finds no tunnel")
def test_gre_on_ebpf_causes_no_icmp_error(hosts):
    hosts["ebpf"].exchange(WIRE, [tunnelled("gre", MACS + udp())])
    assert not hosts["ebpf"].icmp_errors


@pytest.mark.parametrize("seed", SEEDS)
def test_rate_limits(hosts, seed):
    """At the lowest rate only the burst passes, and at the high ones everything."""
    random = Random(seed)
    rate = random.choice((1, 1, 10**7, 4 * 10**8, 2**31, 2**32 - 1))
    burst = random.choice((1200, 2200, 2200, 2**29, 2**32 - 1))
    sent = [MACS + udp(size=60_000)] * 10
    expected = min(burst * 125 // len(sent[0]), len(sent)) if rate == 1 else len(sent)

    passed = {}
    for kind, host in hosts.items():
        host.vsctl(f"set interface p1 ingress_policing_rate={rate} ingress_policing_burst={burst}")
        host.set_flows("actions=2")
        host.appctl("revalidator/purge")
        policed = sum(map(len, host.exchange("p1", sent)))
        host.vsctl("set interface p1 ingress_policing_rate=0")

        host.ofctl("add-meter", f"meter=1,kbps,burst,band=type=drop,rate={rate},burst_size={burst}")
        host.set_flows("actions=meter:1,2")
        host.appctl("revalidator/purge")
        passed[kind] = policed, sum(map(len, host.exchange("p1", sent)))
        host.ofctl("del-meters")

    # Open vSwitch passes fewer at the extremes, where the kernel's arithmetic fails.
    assert max(passed[THEIRS]) <= expected, (rate, burst, passed)
    assert passed["module"] == passed["ebpf"] == (expected, expected), (rate, burst, passed)


PREDECESSORS = list(product(("offloading", "module", THEIRS), (signal.SIGKILL, signal.SIGTERM), ("br1", "br0")))
"""The earlier switch, the signal that ends it, and the new switch's bridge. With br1, the database is new."""


def ports_of(results):
    return [port for arrivals in results for port, _ in arrivals]


def predecessor(seed):
    """The step is chosen so that the first few seeds already differ in everything."""
    return PREDECESSORS[seed * 5 % len(PREDECESSORS)]


def after_predecessor(folder, kind, seed):
    """Let a switch follow an earlier one, and return what it does with the frames that the earlier one forwarded."""
    earlier, how, bridge = predecessor(seed)
    frame = MACS + Random(seed).choice((b"", tag(7))) + udp()
    sent = {"p1": frame, WIRE: tunnelled("vxlan", frame)}
    with closing(Host(folder, kind)) as host:
        offloads = str(earlier == "offloading").lower()
        host.vsctl(f"set open_vswitch . other_config:hw-offload={offloads} other_config:datapath-provider=auto")
        host.vsctl("set interface p1 ingress_policing_rate=1000")
        host.start("module" if earlier == "module" else THEIRS)
        host.set_flows("ip,actions=ct(table=1)" if seed % 3 == 2 else "actions=2", "table=1,actions=2")
        for port in sent:
            assert host.exchange(port, [sent[port]]) == [[("p2", frame)]]
        host.stop(how)

        if bridge != host.bridge:
            host.new_bridge(bridge)
        host.vsctl(f"set open_vswitch . other_config:hw-offload=false other_config:datapath-provider={host.provider}")
        host.vsctl("set interface p1 ingress_policing_rate=0")
        host.start()
        host.set_flows("actions=3")
        if kind == THEIRS:
            # It answers a barrier before its cache is up to date.
            host.appctl("revalidator/purge")
        return {
            **{f"from {port}": ports_of(host.exchange(port, [sent[port]])) for port in sent},
            **{f"from {port} by the kernel": ports_of(host.by_kernel(port, [sent[port]])) for port in sent},
            "filters": re.findall("flower|police", host.run("tc filter show dev p1 ingress")),
            "bridges": re.findall(r"^br\d\b(?!-)", host.run("ip -brief link"), re.MULTILINE),
            "errors": host.run("ovs-vsctl --bare --columns=error list interface").strip(),
        }


@pytest.mark.parametrize("seed", SEEDS[: len(PREDECESSORS)])
def test_leftovers(tmp_path, seed):
    theirs = after_predecessor(tmp_path / "theirs", THEIRS, seed)
    if "offloading" in predecessor(seed):
        # Open vSwitch forgets the offloaded flows of a tunnel device.
        theirs |= {"from wire": ["p3"], "from wire by the kernel": ["p3"]}
    for kind in ("module", "ebpf") if seed % 5 == 0 else ("module",):
        assert after_predecessor(tmp_path / kind, kind, seed) == theirs, kind
