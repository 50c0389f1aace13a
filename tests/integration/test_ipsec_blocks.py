"""A tunnel that asks for IPsec carries no plain text, although no IKE daemon runs.

Host a's tunnel asks for IPsec, and host b's does not, so that b accepts and sends whatever a would let through.
`make test-uplinks` tests the kernel module, and the blocks beside strongSwan's policies.
"""

from __future__ import annotations

import os
import signal
import sys
import threading
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from pyovn.replacement import ipsec, steps
from pyovn.replacement.installation import Installation
from pyovn.runtime.linux.ipsec_blocks import PRIORITY
from tests.integration import traffic
from tests.integration.two_switches import (
    KEEP_NEIGHBORS,
    appctl,
    connect,
    ending,
    exchange,
    ip,
    need_fast_path,
    passes,
    start_with,
    stop_switch,
    tunnel,
)
from tests.integration.veths import veths as veths
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

DEBIAN = Path(__file__).parents[2] / "debian"
ASK_FOR_IPSEC = ("set", "interface", "tun", "options:remote_name=b")
PLAIN_TEXT = ("remove", "interface", "tun", "options", "remote_name")


@pytest.fixture(autouse=True)
def need_policies(veths):
    if veths.run("sh", "-c", "ip xfrm policy flush || echo no", host="a"):
        pytest.skip("the kernel has no IPsec policies")


def blocks(veths):
    return veths.run("ip", "xfrm", "policy", host="a").count(f"action block priority {PRIORITY}")


def encrypted_tunnel(veths):
    tunnel(veths, "a", "192.0.2.2")
    veths.vsctl("a", *ASK_FOR_IPSEC)
    assert blocks(veths) == 2


@contextmanager
def both_ways(veths, provider="ebpf"):
    """Yield a function that tells whether datagrams pass from a to b, and from b to a."""
    if provider == "ebpf":
        need_fast_path(veths)
        connection = exchange(veths, "g1", "g2", "10.0.0.2")
    else:
        veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:datapath-provider={provider}")
        connection = traffic.datagrams(f"{veths.name}-g1", f"{veths.name}-g2", "10.0.0.2")
    with connection as (near, far):
        assert traffic.answered(near, far, PATIENCE_S)
        far.connect(near.getsockname())
        yield lambda: (passes(near, far), passes(far, near))


def stays_blocked(passing):
    return not any(any(passing()) for _ in range(3))


@pytest.mark.parametrize(
    ("provider", "version", "kind"),
    [
        pytest.param("ebpf", 4, "geneve", marks=pytest.mark.essential),
        ("ebpf", 6, "vxlan"),
        ("ebpf", 4, "gre"),
        ("python", 6, "geneve"),
        ("python", 4, "gre"),
    ],
)
def test_established_flow_is_blocked_for_as_long_as_the_tunnel_asks_for_ipsec(veths, provider, version, kind):
    connect(veths, version, kind)
    # GRE never takes the fast path.
    with both_ways(veths, "auto" if (provider, kind) == ("ebpf", "gre") else provider) as passing:
        veths.vsctl("a", *ASK_FOR_IPSEC)
        assert stays_blocked(passing)
        assert veths.vsctl("a", "get", "interface", "tun", "error").strip() == "[]"
        veths.vsctl("a", *PLAIN_TEXT)
        eventually(lambda: all(passing()))
    assert blocks(veths) == 0


@pytest.mark.parametrize("provider", ["ebpf", "python"])
def test_new_tunnel_carries_no_packet_of_a_stream_that_waits_for_it(veths, provider):
    connect(veths, 4, "geneve")
    if provider == "ebpf":
        need_fast_path(veths)
    veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:datapath-provider={provider}")
    # This tunnel keeps the UDP port open, and with it eBPF's short cut for b's packets.
    ip(veths, "a", "neigh add 192.0.2.9 lladdr 02:00:00:00:00:09 dev wire")
    options = ("type=geneve", "options:dst_port=4789", "options:key=5")
    veths.vsctl(
        "a", "add-port", "br0", "other", "--", "set", "interface", "other", *options, "options:remote_ip=192.0.2.9"
    )
    with traffic.datagrams(f"{veths.name}-g1", f"{veths.name}-g2", "10.0.0.2") as (near, far):
        assert traffic.answered(near, far, PATIENCE_S)
        far.connect(near.getsockname())
        for guest in ("g1", "g2"):
            veths.run("sh", "-ec", KEEP_NEIGHBORS, host=guest)
        veths.vsctl("a", "del-port", "tun")
        eventually(lambda: not passes(near, far) and not passes(far, near))
        is_done = threading.Event()

        def stream():
            while not is_done.wait(0.001):
                with suppress(TimeoutError):
                    near.send(b"secret")
                    far.send(b"forged")

        sender = threading.Thread(target=stream)
        sender.start()
        try:
            for _ in range(3):
                settings = ("set", "interface", "tun", *options, "options:remote_ip=192.0.2.2", "options:psk=x")
                veths.vsctl("a", "add-port", "br0", "tun", "--", *settings)
                assert blocks(veths) == 2
                veths.vsctl("a", "del-port", "tun")
                eventually(lambda: blocks(veths) == 0)
        finally:
            is_done.set()
            sender.join()
        for end in (near, far):
            end.settimeout(0.2)
            with pytest.raises(TimeoutError):
                end.recv(100)


def test_block_outlasts_a_crash_and_the_megaflows_of_a_tunnel_that_was_deleted_meanwhile(veths):
    connect(veths, 4, "geneve")
    with both_ways(veths) as passing:
        veths.vsctl("a", *ASK_FOR_IPSEC)
        assert stays_blocked(passing)
        with ending(veths, "a", "ovs-vswitchd") as pid:
            os.kill(pid, signal.SIGKILL)
        assert stays_blocked(passing)
        veths.start_switch("a")
        assert stays_blocked(passing)

        stop_switch(veths, "a")
        veths.vsctl(
            "a", "--no-wait", "del-port", "tun", "--", "set", "open_vswitch", ".", "other_config:flow-restore-wait=true"
        )
        veths.start_switch("a")
        assert stays_blocked(passing)
        assert blocks(veths) == 2
        veths.vsctl("a", "remove", "open_vswitch", ".", "other_config", "flow-restore-wait")
        eventually(lambda: blocks(veths) == 0)
        assert stays_blocked(passing)


def test_block_is_independent_of_other_policies_and_returns_after_a_flush(veths):
    encrypted_tunnel(veths)
    same_packets = "src 0.0.0.0/0 dst 192.0.2.2 proto udp dport 4789 dir out"
    ip(veths, "a", f"xfrm policy add {same_packets} tmpl proto esp", f"xfrm policy delete {same_packets}")
    assert blocks(veths) == 2
    ip(veths, "a", "xfrm policy flush")
    eventually(lambda: blocks(veths) == 2)
    stop_switch(veths, "a", "--cleanup")
    assert blocks(veths) == 0


def test_tunnel_is_refused_while_it_cannot_be_blocked(veths):
    stop_switch(veths, "a")
    refusal = veths.folder / "refusal"
    refusal.touch()
    code = f"""
import os
from pyovn.runtime.linux import ipsec_blocks
def set_blocks(*args, real=ipsec_blocks.set_blocks, **options):
    if os.path.exists({str(refusal)!r}):
        raise OSError(93, "Protocol not supported")
    real(*args, **options)
ipsec_blocks.set_blocks = set_blocks
"""
    start_with(veths, code)
    tunnel(veths, "a", "192.0.2.2")
    veths.vsctl("a", *ASK_FOR_IPSEC)
    assert "cannot block its unencrypted packets: Protocol not" in veths.vsctl("a", "get", "interface", "tun", "error")
    assert "tun" not in appctl(veths, "a", "dpif/show").split()
    refusal.unlink()
    eventually(lambda: "tun" in appctl(veths, "a", "dpif/show").split())
    assert blocks(veths) == 2

    veths.vsctl("a", "set", "interface", "tun", "options:remote_ip=flow")
    assert "IPsec needs a fixed remote_ip" in veths.vsctl("a", "get", "interface", "tun", "error")


@contextmanager
def installation_of_host_a(veths):
    with pytest.MonkeyPatch.context() as patch, traffic.inside(f"{veths.name}-a"):
        patch.setattr(os, "environ", {"PATH": os.environ["PATH"], "OVS_RUNDIR": str(veths.folder / "a")})
        installation = Installation([str(veths.folder / "no prefix")], PATIENCE_S)
        try:
            yield installation
        finally:
            installation.host.system.close()


@pytest.mark.parametrize("is_running", [True, False])
@pytest.mark.parametrize("way", ["restore", "package"])
def test_return_to_upstream_lifts_the_blocks_once_the_switch_has_stopped(veths, way, is_running):
    encrypted_tunnel(veths)
    pid = int((veths.folder / "a/ovs-vswitchd.pid").read_text())
    (veths.folder / f"a/ovs-vswitchd.{pid}.ctl").symlink_to("ovs-vswitchd.ctl")
    if not is_running:
        stop_switch(veths, "a")
    assert blocks(veths) == 2
    if way == "package":
        veths.run(str(Path(sys.executable).with_name("ovs-ctl")), "remove-guard", host="a")
    else:
        with installation_of_host_a(veths) as installation:
            steps.restore(installation, ["ovs-vswitchd"], keeps_changes=False)
    if is_running:
        assert blocks(veths) == 2
        stop_switch(veths, "a")
    assert blocks(veths) == 0


def test_replace_and_the_package_refuse_a_host_whose_tunnels_are_in_plain_text(veths, tmp_path):
    def obstacles():
        with installation_of_host_a(veths) as installation:
            return [each.problem for each in ipsec.unencrypted_tunnels(installation)]

    def upgrade():
        script = (DEBIAN / "pyovn.preinst").read_text().replace("#DIVERTED#", "").replace("! ischroot", "true")
        script = script.replace("/usr/lib/pyovn", str(tmp_path))
        path = f"PATH={Path(sys.executable).parent}:$PATH"
        return veths.run("sh", "-c", f"{path}; ({script}\n) 2>&1; echo $?", "preinst", "upgrade", "26.3.12", host="a")

    tunnel(veths, "a", "fd00:0::2")
    assert (obstacles(), upgrade()) == ([], "0\n")
    # An earlier switch installs no blocks.
    stop_switch(veths, "a")
    veths.vsctl("a", "--no-wait", *ASK_FOR_IPSEC)
    ip(veths, "a", "xfrm policy add src fd00::1 dst fd00::3 dir out tmpl proto esp")
    assert obstacles() == ["IPsec is configured but not in effect, so pyovn's switch would block tun"]
    assert "not in effect for the tunnels to fd00:0::2," in upgrade() and upgrade().endswith("\n1\n")
    ip(veths, "a", "xfrm policy add src fd00::1 dst fd00::2 proto udp dport 4789 dir out tmpl proto esp")
    assert (obstacles(), upgrade()) == ([], "0\n")
