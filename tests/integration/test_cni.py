"""The CNI plugin `ovn-cni`, run as a process against real daemons and real network namespaces."""

import json
import os
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from pathlib import Path

import pytest

from pyovn.runtime import pki
from pyovn.runtime.certificates import read_certificate
from tests.cli.containers.hosts import NETWORK
from tests.integration.needs import need
from tests.runtime.certificates import openssl
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

KILLED_AT = """
import os, sys
from pyovn.command_io.container_host import ThisHost
from tests.cli.containers.hosts import Faulty, Killed, cni
try:
    print(cni(Faulty(ThisHost(os.environ), int(sys.argv[1]), "killed"), "ADD", sys.argv[2], os.environ, timeout=int(sys.argv[3])))
except Killed:
    os.kill(os.getpid(), 9)
"""  # noqa: E501


class Runtime:
    """A stand-in for a container runtime: a host that is its own OVN central node, with two network namespaces as
    containers.
    """

    def __init__(self, folder):
        self.place = Place(folder)
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        self.env = {**self.place.env, "OVS_SYSCONFDIR": str(folder), "PATH": path}
        self.a, self.b = (f"pycni{os.getpid()}{letter}" for letter in "ab")
        self.sh(
            f"ip link set lo up; ip netns add {self.a}; ip netns add {self.b}; ovn-ctl start_northd; ovn-ctl join\n"
            f"{NETWORK}"
        )

    def sh(self, script):
        return subprocess.run(["sh", "-ec", script], env=self.env, stdout=subprocess.PIPE, text=True, check=True).stdout

    def cni(self, command, container, namespace="", interface="eth0", **fields):
        namespace = namespace or f"/run/netns/{container}"
        env = {
            **self.env,
            "CNI_COMMAND": command,
            "CNI_CONTAINERID": container,
            "CNI_IFNAME": interface,
            "CNI_NETNS": namespace,
        }
        config = json.dumps({"cniVersion": "1.1.0", "name": "net0", "type": "ovn-cni", "timeout": PATIENCE_S, **fields})
        done = subprocess.run(["ovn-cni"], env=env, input=config, capture_output=True, text=True)
        answer = json.loads(done.stdout or "{}")
        assert (done.returncode, done.stderr) == ("code" in answer, "")
        return answer

    def remains(self):
        devices = [name for name in self.sh("ip -br link").split() if name.startswith("cni")]
        return (
            devices
            + self.sh(
                "ovn-nbctl --bare --columns=name find Logical_Switch_Port type!=router; ovs-vsctl list-ports br-int"
            ).split()
        )


@pytest.fixture
def runtime(own_namespace, tmp_path):
    need()
    made = Runtime(tmp_path)
    yield made
    made.sh(f"ip netns del {made.a}; ip netns del {made.b}; ovn-ctl stop_controller; ovs-ctl stop; ovn-ctl stop_northd")


def test_cni_add_connects_containers_and_cni_check_detects_a_removed_route(runtime):
    a = runtime.a
    b = runtime.b
    runtime.sh(
        "ip link add up0 mtu 4000 type veth; ip address add 192.0.2.1/24 dev up0; ovn-ctl join --encap-ip=192.0.2.1"
    )
    first = runtime.cni("ADD", a)
    _ = runtime.cni("ADD", b)
    for address in (*(each["address"].partition("/")[0] for each in first["ips"]), "10.5.0.1", "fd05::1"):
        runtime.sh(f"ip netns exec {b} ping -c 1 -w {PATIENCE_S} {address}")
    (link,) = json.loads(runtime.sh(f"ip -j -n {a} link show eth0"))
    assert first["interfaces"][1] == {"name": "eth0", "mac": link["address"], "mtu": 3942, "sandbox": f"/run/netns/{a}"}
    assert link["mtu"] == 3942 and "inet" not in runtime.sh(f"ip address show dev {first['interfaces'][0]['name']}")
    assert (
        runtime.sh(f"ip netns exec {a} sysctl -n net.ipv6.conf.eth0.accept_ra net.ipv6.conf.eth0.accept_dad")
        == "0\n0\n"
    )
    assert runtime.cni("CHECK", a, prevResult=first) == runtime.cni("STATUS", a) == {}
    runtime.sh(f"ip -n {a} -6 route del default")
    assert runtime.cni("CHECK", a, prevResult=first)["msg"] == "eth0 lacks the route to ::/0"
    with ThreadPoolExecutor(6) as pool:
        together = list(pool.map(lambda number: runtime.cni("ADD", a, interface=f"net{number}"), range(6)))
    assert {each["ips"][0]["address"] for each in together} == {f"10.5.0.{number}/24" for number in range(4, 10)}
    assert runtime.cni("DEL", a) == runtime.cni("GC", a, **{"cni.dev/valid-attachments": []}) == {}
    assert runtime.remains() == []
    assert [
        runtime.cni("ADD", a, file)["code"] for file in ("/proc/self/ns/net", "/proc/self/ns/uts", "/dev/null", "/none")
    ] == [4] * 4


def test_cni_del_cleans_up_after_an_add_that_was_killed_at_any_step(runtime):
    for step in count():
        words = [sys.executable, "-c", KILLED_AT, str(step), runtime.a, str(PATIENCE_S)]
        added = subprocess.run(words, env=runtime.env, capture_output=True, text=True)
        assert runtime.cni("DEL", runtime.a) == {}
        assert runtime.remains() == [], step
        if added.returncode != -signal.SIGKILL:
            break
    assert step > 15 and "10.5.0.2/24" in added.stdout, added


def test_concurrent_cni_adds_share_one_host_gateway_and_never_get_the_same_address(runtime):
    wishes = [{"mac": "02:00:00:00:00:77"}] * 3 + [{"ips": ["fd05::99"]}] * 3

    def add(number):
        return runtime.cni("ADD", runtime.a, interface=f"net{number}", hostGateway=True, runtimeConfig=wishes[number])

    with ThreadPoolExecutor(6) as pool:
        answers = list(pool.map(add, range(6)))
    assert [answer["code"] for answer in answers if "code" in answer] == [100] * 4, answers
    (gateway,) = {answer["ips"][0]["gateway"] for answer in answers if "ips" in answer}
    runtime.sh(f"ip netns exec {runtime.a} ping -c 1 -w {PATIENCE_S} {gateway}")
    runtime.sh(f"ip netns del {runtime.a}; ip netns add {runtime.a}; ip link del gw-net0")
    eventually(
        lambda: (
            runtime.sh("""echo '{"type": "ovn-cni"}' | ovn-cni reclaim /dev/stdin""") == "" and runtime.remains() == []
        )
    )


def test_cni_check_reports_a_lost_route_of_the_host_gateway_and_the_next_add_repairs_it(runtime):
    result = runtime.cni("ADD", runtime.a, hostGateway=True)
    for subnet in ("10.5.0.0/24", "fd05::/64"):
        runtime.sh(f"ip {'-6' * (':' in subnet)} route del {subnet} dev gw-net0")
        assert (
            runtime.cni("CHECK", runtime.a, prevResult=result)["msg"]
            == f"the host lacks the route to {subnet} on gw-net0"
        )
        assert "code" not in runtime.cni("ADD", runtime.b, hostGateway=True)
        assert runtime.cni("CHECK", runtime.a, prevResult=result) == runtime.cni("DEL", runtime.b) == {}
        for each in result["ips"]:
            runtime.sh(f"ip netns exec {runtime.a} ping -c 1 -w {PATIENCE_S} {each['gateway']}")


def test_cni_add_error_names_an_expired_ca_certificate(runtime, tmp_path):
    need("openssl")
    key, certificate, authority = (f"{tmp_path}/{name}.pem" for name in ("nb-privkey", "nb-cert", "expired"))
    pki.make_authorities(tmp_path / "pki", pki.BITS, force=False)
    pki.request(f"{tmp_path}/nb", pki.BITS, force=False, is_unique=True)
    pki.sign(f"{tmp_path}/nb", tmp_path / "pki", "switch", force=False)
    valid = f"{tmp_path}/pki/switchca/cacert.pem"
    openssl(
        "x509", "-in", valid, "-signkey", f"{tmp_path}/pki/switchca/private/cakey.pem", "-days", "0", "-out", authority
    )
    runtime.sh(f"ovn-nbctl set-ssl {key} {certificate} {valid} -- set-connection pssl:6641:127.0.0.1")
    fields = {"northbound": "ssl:127.0.0.1:6641", "privateKey": key, "certificate": certificate}
    eventually(lambda: runtime.cni("STATUS", runtime.a, caCert=valid, **fields) == {})
    eventually(lambda: read_certificate(authority).ends < time.time() - 1)
    assert f"the certificate {authority} expired at" in runtime.cni("ADD", runtime.a, caCert=authority, **fields)["msg"]


def test_cni_plugin_refuses_a_configuration_longer_than_1_mib_on_stdin():
    with open("/dev/zero") as endless:
        words = [Path(sys.executable).with_name("ovn-cni")]
        done = subprocess.run(words, env={"CNI_COMMAND": "ADD"}, stdin=endless, capture_output=True, timeout=PATIENCE_S)
    assert json.loads(done.stdout)["msg"] == "the configuration is longer than 1048576 bytes"


def test_cni_add_error_names_the_database_that_does_not_respond(runtime):
    server = int((runtime.place.folder / "ovnnb_db.pid").read_text())
    os.kill(server, signal.SIGSTOP)
    answer = runtime.cni("ADD", runtime.a, timeout=1)
    os.kill(server, signal.SIGCONT)
    assert answer["code"] == 11 and answer["msg"].endswith("ovnnb_db.sock: no answer")


def test_cni_del_removes_ports_while_ovn_controller_hangs(runtime):
    runtime.cni("ADD", runtime.a)
    controller = int((runtime.place.folder / "ovn-controller.pid").read_text())
    os.kill(controller, signal.SIGSTOP)
    try:
        assert "has not installed the flows" in runtime.cni("ADD", runtime.b, timeout=2)["msg"]
        assert runtime.cni("DEL", runtime.b, timeout=2) == {}
        # Without its device, DEL asks ovn-controller whether the logical port may be another machine's.
        runtime.sh(f"ip -n {runtime.a} link del eth0")
        assert runtime.cni("DEL", runtime.a, timeout=2) == {}
    finally:
        os.kill(controller, signal.SIGCONT)
    assert runtime.remains() == []
