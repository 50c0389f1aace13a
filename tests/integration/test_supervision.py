"""Daemons under a service manager, as another user, and under a low limit of open files."""

import configparser
import os
import queue
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from pyovn.cli.services.units import units
from tests.integration.needs import SYSTEM_PATH, closed_folders, need
from tests.runtime.processes import Place, command
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

PROGRAMS = Path(sys.executable).parent


class Manager:
    """A fake systemd: it runs the commands of the units, and receives the daemons' sd_notify messages."""

    def __init__(self, folder):
        self.place = Place(folder)
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(f"\0pyovn{os.getpid()}")
        # Read notifications in a thread, because the socket holds only ten messages, after which a daemon would block.
        self.messages = queue.SimpleQueue()
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()
        self.env = {**self.place.env, "OVS_SYSCONFDIR": str(folder), "NOTIFY_SOCKET": f"@pyovn{os.getpid()}"}

    def run(self, unit, key, options=""):
        parser = configparser.ConfigParser(strict=False, interpolation=None)
        parser.read_string(dict(units(str(PROGRAMS)))[f"{unit}.service"])
        watchdog = {"WATCHDOG_USEC": "3000000", "WATCHDOG_PID": "1"} if key == "ExecStart" else {}
        words = shlex.split(re.sub(r"\$\w+", options, parser["Service"][key]))
        return subprocess.run(
            words, env=self.env | watchdog, capture_output=True, timeout=PATIENCE_S, check=False
        ).returncode

    def _read(self):
        while message := self.socket.recv(100):
            self.messages.put(message.decode())

    def hear(self, beginning):
        """Wait for the next notification that starts with `beginning`."""
        return next(
            text for text in iter(lambda: self.messages.get(timeout=PATIENCE_S), None) if text.startswith(beginning)
        )

    def pid(self, name):
        return int((self.place.folder / f"{name}.pid").read_text())


@pytest.fixture
def manager(tmp_path):
    made = Manager(tmp_path)
    with made.socket:
        yield made
        made.socket.shutdown(socket.SHUT_RD)
        made.reader.join()


@pytest.mark.parametrize(
    ("unit", "pidfile"),
    [
        ("ovsdb-server", "ovsdb-server"),
        ("ovn-ovsdb-server-sb", "ovnsb_db"),
        ("ovn-northd", "ovn-northd"),
        ("ovn-ovsdb-server-sb-relay", "ovnsb_relay_db"),
    ],
)
def test_systemd_unit_runs_one_daemon_that_reports_its_pid_and_readiness(manager, unit, pidfile):
    assert manager.run(unit, "ExecCondition") == 0
    pids = []
    for key in ("ExecStart", "ExecReload"):
        assert manager.run(unit, key, "--db-sb-relay-remote=unix:source" if "relay" in unit else "") == 0
        pids.append(manager.pid(pidfile))
        assert manager.hear("MAINPID") == f"MAINPID={pids[-1]}"
        assert manager.hear("WATCHDOG") == "WATCHDOG=1"
        assert b"--monitor" not in Path(f"/proc/{pids[-1]}/cmdline").read_bytes()
        assert [file.stem for file in manager.place.folder.glob("*.pid")] == [pidfile]
    assert pids[0] != pids[1]
    assert manager.run(unit, "ExecStop") == 0
    assert not list(manager.place.folder.glob("*.pid"))


@pytest.mark.parametrize(
    ("unit", "pidfile", "by_hand"),
    [
        ("ovsdb-server", "ovsdb-server", "ovs-ctl --no-ovs-vswitchd start"),
        ("ovn-ovsdb-server-sb", "ovnsb_db", "ovn-ctl start_sb_ovsdb"),
    ],
)
def test_a_unit_restarts_a_daemon_that_was_started_by_hand(manager, unit, pidfile, by_hand):
    program, *words = by_hand.split()
    env = {name: value for name, value in manager.env.items() if name != "NOTIFY_SOCKET"}
    subprocess.run([PROGRAMS / program, *words], env=env, check=True, timeout=PATIENCE_S)
    before = manager.pid(pidfile)
    assert manager.run(unit, "ExecStart") == 0
    assert manager.hear("MAINPID") == f"MAINPID={manager.pid(pidfile)}" != f"MAINPID={before}"
    assert manager.hear("WATCHDOG") == "WATCHDOG=1"
    assert manager.run(unit, "ExecStop") == 0


def test_database_units_are_skipped_if_ovn_manage_ovsdb_is_no(manager):
    assert manager.run("ovn-ovsdb-server-nb", "ExecCondition", "--ovn-manage-ovsdb=no") == 1
    assert manager.run("ovn-northd", "ExecCondition", "--ovn-manage-ovsdb=no") == 0


def test_foreground_daemon_reports_readiness_and_logs_a_watchdog_traceback(manager):
    words = [*command("ovsdb-server"), "--no-dbs", "--log-file", "--pidfile", "-vconsole:off"]
    log = manager.place.folder / "ovsdb-server.log"
    with subprocess.Popen(["sh", "-c", 'ulimit -c 0; exec "$@"', "sh", *words], env=manager.env) as daemon:
        try:
            assert manager.hear("") == "READY=1"
            log.unlink()
            manager.place.appctl("vlog/reopen")
        finally:
            daemon.send_signal(signal.SIGABRT)
    assert "Fatal Python error: Aborted" in log.read_text() and "in run_program" in log.read_text()


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="needs systemd-analyze")
def test_systemd_analyze_accepts_the_units(tmp_path):
    assert Place(tmp_path).program([str(PROGRAMS / "ovn-ctl"), "install-units", str(tmp_path)]).returncode == 0
    done = subprocess.run(
        ["systemd-analyze", "verify", *tmp_path.glob("*.service")], capture_output=True, text=True, check=False
    )
    assert (done.returncode, [line for line in done.stderr.splitlines() if "ovn" in line or "ovs" in line]) == (0, [])


def test_daemon_raises_its_open_file_limit_to_the_hard_limit(tmp_path):
    place = Place(tmp_path)
    words = [*command("ovsdb-server"), "--no-dbs", "--detach", "--pidfile"]
    assert place.program(["sh", "-c", 'ulimit -Sn 256; ulimit -Hn 2000; exec "$@"', "sh", *words]).returncode == 0
    assert re.search(
        r"Max open files +2000 +2000",
        Path(f"/proc/{(tmp_path / 'ovsdb-server.pid').read_text().strip()}/limits").read_text(),
    )


PRIVATE_MACHINE = """
mount -t tmpfs -o mode=755 none /run; ip link set lo up
# Python and the package may be in a home folder that only its owner can enter.
for closed in "$@"; do
    mkdir -m 755 -p "/run/upper$closed" "/run/work$closed"
    mount -t overlay -o "lowerdir=$closed,upperdir=/run/upper$closed,workdir=/run/work$closed" overlay "$closed"
done
mkdir /run/dev; mknod -m 666 /run/dev/tun c 10 200; mount --bind /run/dev /dev/net
for project in OVS OVN; do for kind in RUN LOG DB SYSCONF; do export "${project}_${kind}DIR=/run/$project/$kind"; done; done
"""  # noqa: E501
AS_NOBODY = """
ovn-ctl --ovn-user=nobody:nogroup start_northd
ovs-ctl --ovs-user=nobody:nogroup start
ovn-ctl --ovn-user=nobody:nogroup join
ovn-nbctl ls-add net0
for n in 1 2; do
    ip netns add vm$n
    ip link add vm$n up type veth peer name eth0 address 02:00:00:00:00:0$n netns vm$n
    ip -n vm$n ntable change name arp_cache dev eth0 mcast_probes 120
    ip -n vm$n link set eth0 up; ip -n vm$n address add 10.0.0.$n/24 dev eth0
    ovs-vsctl add-port br-int vm$n -- set interface vm$n external_ids:iface-id=vm$n
    ovn-nbctl lsp-add net0 vm$n -- lsp-set-addresses vm$n "02:00:00:00:00:0$n 10.0.0.$n"
    ovn-nbctl wait-until Logical_Switch_Port vm$n up=true
done
ovs-ctl --ovs-user=nobody:nogroup restart
ovs-appctl -t $OVN_RUNDIR/ovnnb_db.ctl ovsdb-server/compact
ovs-appctl vlog/reopen
ovn-nbctl --wait=hv sync
ip netns exec vm1 sh "$PINGS" 3 -i 0.2 10.0.0.2
ovs-appctl dpif/show-provider
for file in /run/*/RUN/*.pid; do echo "${file##*/}" $(awk '/^(Uid|CapEff|CapPrm)/ { print $2 }' "/proc/$(cat "$file")/status"); done
grep -h 'Permission denied\\|not permitted' /run/*/LOG/*.log || true
find /run/*/RUN /run/*/DB -name '*lock*' ! -user nobody -printf '%p is denied to the user\\n'
"""  # noqa: E501


def on_private_machine(script):
    """Run a script, which must succeed, in namespaces where other users can run the daemons; returns its output."""
    need("unshare", "mknod")
    private = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    env = {"PATH": f"{PROGRAMS}:{SYSTEM_PATH}", "PINGS": str(Path(__file__).with_name("pings.sh"))}
    line = [*private, "sh", "-ec", PRIVATE_MACHINE + script, "sh", *closed_folders()]
    done = subprocess.run(
        line, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=5 * PATIENCE_S, check=False
    )
    assert done.returncode == 0, done.stdout
    return done.stdout


def test_a_whole_network_runs_as_another_user():
    output = on_private_machine(AS_NOBODY)
    assert "denied" not in output and "not permitted" not in output, output
    found = {name: (uid, int(kept, 16)) for name, uid, kept in re.findall(r"^(\S+)\.pid (\d+) (\w+) \3$", output, re.M)}
    servers = dict.fromkeys(("ovnnb_db", "ovnsb_db", "ovn-northd", "ovsdb-server"), ("65534", 0x400))
    assert found == {**servers, "ovn-controller": ("65534", 0x1000), "ovs-vswitchd": ("65534", 0x203400)}


WITH_MONITOR = """
mkdir -p $OVS_RUNDIR; chown nobody $OVS_RUNDIR
ovsdb-server --no-dbs --user=nobody:nogroup --monitor --detach --pidfile
pid() { cat $OVS_RUNDIR/ovsdb-server.pid; }
rights() { echo "$1:" $(awk '/^(Uid|Gid|CapEff|CapAmb)/ { print $2 }' /proc/$2/status); }
monitor=$(awk '/^PPid/ { print $2 }' /proc/$(pid)/status)
first=$(pid); kill -SEGV $first
until [ $(pid) != $first ] && ovs-appctl -t ovsdb-server version && grep -q monitor /proc/$monitor/comm; do
    test -e /proc/$monitor; sleep 0.1
done
rights monitor $monitor; rights restarted $(pid)
"""


def test_monitor_drops_root_too_and_passes_the_capabilities_to_a_restarted_daemon():
    output = on_private_machine(WITH_MONITOR)
    assert f"monitor: 65534 65534 {0x400:016x} {0x400:016x}\n" in output
    assert f"restarted: 65534 65534 {0x400:016x} {0:016x}\n" in output


def test_change_of_the_switch_user_hands_over_its_lock_file():
    script = """
    ovs-ctl start; ovs-vsctl add-br br0
    ovs-ctl --ovs-user=nobody:nogroup restart
    stat -c 'owner: %U' $OVS_RUNDIR/.ovs-vswitchd.*.lock
    """
    assert re.findall(r"owner: (\w+)", on_private_machine(script)) == ["nobody"]


def test_join_refuses_a_user_that_cannot_reach_the_switch():
    output = on_private_machine("ovs-ctl start; if ovn-ctl --ovn-user=nobody:nogroup --timeout=0 join; then exit 1; fi")
    assert (
        "First restart the switch with --ovs-user=nobody:nogroup" in output and "Starting ovn-controller" not in output
    )


WITHOUT_TUN = """
chmod 600 /dev/net/tun
ip netns add far
ip link add wire up type veth peer name wire netns far
ip address add 192.0.2.1/24 dev wire
ip -n far -batch - <<END
address add 192.0.2.2/24 dev wire
link set wire up
link add tunnel up type vxlan id 5 remote 192.0.2.1 dstport 4789
address add 10.0.0.2/24 dev tunnel
END
ip netns add vm
ip link add vm up type veth peer name eth0 netns vm
ip -n vm ntable change name arp_cache dev eth0 mcast_probes 120
ip -n vm link set eth0 up; ip -n vm address add 10.0.0.1/24 dev eth0
ovs-ctl start
ovs-vsctl set open . other_config:datapath-provider=ebpf -- add-br br0 -- add-port br0 vm \\
    -- add-port br0 far -- set interface far type=vxlan options:remote_ip=192.0.2.2 options:key=5
ip netns exec vm sh "$PINGS" 3 -i 0.2 10.0.0.2
ovs-appctl dpif/show-provider
ovs-ctl --ovs-user=nobody:nogroup restart
ovs-appctl dpif/show-provider
# With a new MAC address, the packets do not match the flows that the eBPF program has.
ip -n vm link set eth0 address 02:00:00:00:00:01; ip -n far neigh flush dev tunnel
ip netns exec vm sh "$PINGS" 3 -i 0.2 10.0.0.2
chmod 666 /dev/net/tun
ovs-ctl --ovs-user=nobody:nogroup restart
ovs-appctl dpif/show-provider
ip netns exec vm sh "$PINGS" 3 -i 0.2 10.0.0.2
"""


def test_python_datapath_takes_over_from_ebpf_if_the_new_user_cannot_create_tap_devices():
    first, second, third = re.findall(r"^(?:eBPF|Python) \(.*", on_private_machine(WITHOUT_TUN), re.M)
    if not first.startswith("eBPF"):
        pytest.skip(first)
    assert second.startswith("Python") and "/dev/net/tun: Permission denied" in second and third.startswith("eBPF")


WITH_KEYS = """
user=--ovn-user=nobody:nogroup
invite() { (umask 077; ovn-ctl invite --db-sb-addr=127.0.0.1 --replace host1); }
connected() { ovn-nbctl --timeout=60 --wait=hv sync; stat -c "$1: %U %a" $OVN_SYSCONFDIR/ovn/*-privkey.pem; }
ovn-ctl start_northd
ovs-ctl --ovs-user=nobody:nogroup start
ovn-ctl join --timeout=60 "$(invite)"
ovn-ctl $user restart_northd
ovn-ctl $user restart_controller
connected "changed user"
ovn-ctl join --timeout=60 "$(invite)"
connected "new key"
ovn-ctl renew-central
ovn-ctl renew-host
ovn-ctl $user restart_northd
ovn-ctl $user restart_controller
connected renewed
rm $OVN_SYSCONFDIR/ovn/host-*
ovn-ctl join --timeout=60 "$(invite)"
connected "first key"
stat -c "CA: %U %a" $OVN_SYSCONFDIR/ovn/pki/*/private/cakey.pem
"""


def test_daemons_of_another_user_can_read_the_keys_of_invitations_and_renewals():
    need("openssl")
    output = on_private_machine(WITH_KEYS)
    for step in ("changed user", "new key", "renewed", "first key"):
        assert output.count(f"{step}: nobody 600\n") == 2, output
    assert output.count("CA: root 600\n") == 2


def test_user_option_gives_a_clear_error_if_that_user_cannot_read_the_installation(tmp_path):
    need()
    if not closed_folders():
        pytest.skip("everybody can read this Python")
    done = Place(tmp_path).start("ovsdb-server", "--no-dbs", "--user=nobody")
    assert done.returncode == 1 and re.fullmatch(
        r"ovsdb-server: user nobody cannot read \S+; install .*\n", done.stderr
    )
    eventually(lambda: "cannot read pidfile" in Place(tmp_path).appctl("version"))
