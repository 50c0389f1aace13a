"""The Debian package's life cycle under systemd: on a fresh machine, and as a replacement for Debian's packages."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.clients.roots import APT, Layer
from tests.docs.pages import ROOT, blocks

LAYER = Layer("package", f"{APT} logrotate man-db bash-completion\n{APT} --download-only ovn-central ovn-host")

BACKUP = Path(__file__).parents[2] / "docs/guides/backup.md"
PACED_PINGS = ROOT / "tests/integration/paced_pings.py"
DAEMONS = "ovsdb-server ovs-vswitchd ovn-controller ovn-northd ovn-ovsdb-server-nb ovn-ovsdb-server-sb"
DEPENDANT = """
mkdir -p dependant/DEBIAN
cat >dependant/DEBIAN/control <<END
Package: dependant
Version: 1
Architecture: all
Maintainer: none
Description: none
Depends: openvswitch-common, openvswitch-switch (>= 2.17), ovn-central (>= 23.03), ovn-common, ovn-host
END
dpkg-deb --build dependant; dpkg --install dependant.deb; dpkg --remove dependant
"""
PORTS = """
ovn-nbctl ls-add net0
for n in 1 2; do ovn-nbctl lsp-add net0 vm$n -- lsp-set-addresses vm$n "02:00:00:00:00:0$n 10.0.0.$n"; done
"""
VMS = """
for n in 1 2; do
    ip netns add vm$n
    ip link add vm$n up type veth peer name eth0 address 02:00:00:00:00:0$n netns vm$n
    ip -n vm$n address add 10.0.0.$n/24 dev eth0
    ip -n vm$n link set eth0 up
    ip -n vm$n neighbor add 10.0.0.$((3 - n)) lladdr 02:00:00:00:00:0$((3 - n)) dev eth0
    ovs-vsctl --may-exist add-port br-int vm$n -- set Interface vm$n external_ids:iface-id=vm$n
done
"""
PING = "ip netns exec vm1 ping -c 1 -W 1 10.0.0.2"
LEADS = "ovs-appctl -t /run/ovn/ovnsb_db.ctl cluster/status OVN_Southbound | grep 'Role: leader'"
RELAY = "ovn-ovsdb-server-sb-relay"
RELAY_PID_FILE = "/run/ovn/ovnsb_relay_db.pid"
RELAY_REMOTE = "unix:/run/ovn/ovnsb_relay_db.sock"
START_RELAY = f"""
ovn-ctl --enable start_sb_relay_ovsdb --db-sb-relay-remote=unix:/run/ovn/ovnsb_db.sock --db-sb-relay-use-remote-in-db=no
ovs-vsctl set Open_vSwitch . external_ids:ovn-remote={RELAY_REMOTE}
"""
UPGRADE = """
ip netns exec vm1 python3 paced_pings.py 0.01 10.0.0.2 >pings &
until [ -s pings ]; do sleep 0.1; done
dpkg --install pyovn_*.deb >/dev/null
ovn-nbctl --wait=hv sync
kill $!; wait $!; tail -n 1 pings
"""
ROTATION = """
logrotate --force /etc/logrotate.conf
for log in /var/log/ovn/*.log /var/log/openvswitch/*.log; do grep -q 'opened log file' $log; test -s $log.1; done
"""
SCRIPTS = """
. /usr/share/openvswitch/scripts/ovs-lib
daemon_status ovs-vswitchd; test -s $dbdir/conf.db; /usr/share/openvswitch/scripts/ovs-ctl status
. /usr/share/ovn/scripts/ovn-lib
daemon_status ovn-northd; test -s $ovn_dbdir/ovnnb_db.db; /usr/share/ovn/scripts/ovn-ctl status_northd
test "$(ovsdb-tool needs-conversion $ovn_dbdir/ovnnb_db.db /usr/share/ovn/ovn-nb.ovsschema)" = no
test "$(ovsdb-tool needs-conversion $dbdir/conf.db /usr/share/openvswitch/vswitch.ovsschema)" = no
"""
COMPLETION = """
. /usr/share/bash-completion/completions/ovn-nbctl
COMP_WORDS=(ovn-nbctl lsp-list n) COMP_CWORD=2 COMP_LINE='ovn-nbctl lsp-list n' COMP_POINT=20
$(complete -p ovn-nbctl | sed 's/.*-F \\(\\S*\\).*/\\1/') ovn-nbctl n lsp-list || true
echo ${COMPREPLY[@]}
"""
LIKE_PIP = """
cp -a /usr/lib/pyovn /opt
core=$(echo /opt/pyovn/lib/*/site-packages/pyovn/core)
sed -i 's,"/var/lib/,"/etc/,' $core/paths.py; rm $core/__pycache__/paths.*
"""
"""A script that copies the package's programs to /opt/pyovn. The copy has its databases in /etc, as one by pip has."""
ON_DEBIANS_PYTHON = "57d73366"
"""The commit of 26.3.12, the last release whose package used Debian's Python."""


def processes(machine):
    """The process ids of the daemons' units, which must all be running."""
    pids = machine.sh(f"systemctl show --value --property=MainPID {DAEMONS}").split()
    assert "0" not in pids
    return set(pids)


def assert_supervised_by_systemd_alone(machine):
    """Each daemon is its unit's main process, reports to the watchdog, and has no monitor."""
    assert processes(machine) == set(machine.sh("cat /run/ovn/*.pid /run/openvswitch/*.pid").split())
    machine.sh(
        "for pid in $(cat /run/ovn/*.pid /run/openvswitch/*.pid); do grep -q 'system.slice/ov' /proc/$pid/cgroup; done"
    )
    before = machine.sh(f"systemctl show --value --property=WatchdogTimestampMonotonic {DAEMONS}").split()
    for unit, stamp in zip(DAEMONS.split(), before, strict=True):
        machine.until(f"test $(systemctl show --value --property=WatchdogTimestampMonotonic {unit}) -gt {stamp}")
    assert machine.run("pgrep -x monitor").stdout == ""


def test_systemd_alone_supervises_the_daemons_through_restarts_and_a_backup_restore(machine):
    machine.install()
    machine.sh(
        "systemctl stop openvswitch-switch; ovn-ctl start_northd --db-nb-create-insecure-remote=yes; "
        f"ovn-ctl join; {PORTS}{VMS}"
    )
    machine.sh("ovs-vsctl add-br br0; ovs-ofctl add-flow br0 cookie=0x77,udp,actions=drop")
    assert "now runs without --remote=ptcp:6641" in machine.sh(
        "ovn-ctl --enable start_northd 2>&1; ovn-ctl --enable join"
    )
    assert_supervised_by_systemd_alone(machine)

    before = processes(machine)
    chassis = machine.sh("ovn-sbctl --columns=_uuid list Chassis")
    refused = machine.run("ovn-ctl restart_northd --db-sb-create-insecure-remote=yes")
    assert refused.returncode == 1 and "/etc/default/ovn-central" in refused.stderr and processes(machine) == before
    machine.sh(
        "ovn-ctl restart_sb_ovsdb; ovn-ctl stop_northd; ovn-ctl start_northd; ovn-ctl restart_controller; "
        "ovs-ctl restart"
    )
    assert not before & processes(machine) and machine.sh("ovn-sbctl --columns=_uuid list Chassis") == chassis
    assert "cookie=0x77" in machine.sh("ovs-ofctl dump-flows br0")

    machine.sh("ovn-ctl --enable start_northd --db-nb-create-insecure-remote=yes")
    listed = machine.sh(
        "ovn-nbctl lsp-list net0; ovsdb-client backup unix:/run/ovn/ovnnb_db.sock >nb.backup; ovn-nbctl ls-del net0"
    )
    (restore,) = (
        block
        for block in re.findall(r"^```sh\n(.*?)^```", BACKUP.read_text(), re.M | re.S)
        if "restore_nb_ovsdb" in block
    )
    machine.sh(restore)
    assert machine.sh("ovn-nbctl lsp-list net0") == listed
    machine.until(PING)

    machine.sh("ovn-ctl invite --db-sb-addr=127.0.0.1 host2")
    machine.sh("".join(blocks("docs/guides/backup.md", "Take a backup")))
    assert (
        machine.sh("systemctl stop ovn-central; find /run/ovn -name 'ovn?b_db.pid'; rm /var/lib/ovn/ovn?b_db.db") == ""
    )
    machine.sh("".join(blocks("docs/guides/backup.md", "Restore a central node")))
    machine.until(
        "ss -Hltn sport 6642 | grep LISTEN && ovn-nbctl --timeout=5 wait-until Logical_Switch_Port vm1 up=true "
        f"&& {PING}"
    )
    assert_supervised_by_systemd_alone(machine)


def test_relay_unit_serves_a_host_after_a_crash_an_upgrade_and_a_reboot(machine):
    def relay_pid():
        """The relay's process id, once it is its unit's main process and the host has written through it."""
        pid = machine.until(f"systemctl show --value --property=MainPID {RELAY} | grep -Fx -f {RELAY_PID_FILE}")
        machine.until("ovn-nbctl --wait=hv --timeout=5 sync")
        assert machine.sh("ovs-vsctl get Open_vSwitch . external_ids:ovn-remote") == f'"{RELAY_REMOTE}"\n'
        return pid.strip()

    machine.join()
    machine.sh(START_RELAY)
    machine.until("ovn-appctl -t ovn-controller connection-status | grep -x connected")
    first = relay_pid()
    watchdog = f"systemctl show --value --property=WatchdogTimestampMonotonic {RELAY}"
    machine.until(f"test $({watchdog}) -gt {machine.sh(watchdog).strip()}")

    machine.sh(f"kill -KILL {first}")
    machine.until(f"test $(cat {RELAY_PID_FILE}) != {first}")
    restarted = relay_pid()

    machine.sh("dpkg --install pyovn_*.deb")
    assert relay_pid() != restarted

    machine.reboot()
    relay_pid()
    machine.sh("systemctl disable --now ovn-relay")
    machine.until(f"test ! -e {RELAY_PID_FILE}")


def test_package_is_installed_upgraded_rebooted_and_removed(machine):
    machine.install()
    assert machine.run("systemctl is-active openvswitch-switch ovn-host ovn-central").stdout.split() == [
        "active",
        "inactive",
        "inactive",
    ]
    machine.sh(
        f"{DEPENDANT} man --where ovn-nb ovn-cni ovs-vsctl; pyovn lab --example=yaml >lab.yaml; "
        "pyovn lab lab.yaml -c 'ovn-nbctl show'"
    )
    machine.follow("A host")
    machine.sh(f"test ! -e /etc/systemd/system/ovn-host.service; {SCRIPTS}{PORTS}{VMS}")
    assert machine.sh(COMPLETION) == "net0\n"
    machine.until(PING)
    machine.sh(ROTATION)
    machine.sh("systemctl start openvswitch-ipsec; ovs-ctl status-ovs-ipsec")

    before = processes(machine)
    machine.write("/root/paced_pings.py", PACED_PINGS.read_text())
    assert machine.sh(UPGRADE).startswith("0 of ")
    assert not before & processes(machine)

    machine.reboot()
    assert "ordering cycle" not in machine.sh("journalctl --boot")
    machine.sh(VMS)
    machine.until(PING)

    machine.sh("apt-get purge -y pyovn")
    assert (
        machine.run("pgrep -l '^ov[ns]'; ls -d /usr/lib/pyovn").stdout == machine.sh("dpkg-divert --list pyovn") == ""
    )
    machine.join()
    assert "vm1" in machine.sh("ovs-vsctl list-ports br-int")
    machine.until(PING)


@pytest.fixture
def package_on_debians_python(tmp_path_factory):
    folder = tmp_path_factory.mktemp("earlier")
    archive = subprocess.run(["git", "-C", ROOT, "archive", ON_DEBIANS_PYTHON], capture_output=True)
    if archive.returncode:
        pytest.skip(f"git does not have the commit {ON_DEBIANS_PYTHON}")
    subprocess.run(["tar", "-x"], input=archive.stdout, cwd=folder, check=True)
    subprocess.run(["sh", "debian/build.sh", "dist"], cwd=folder, env=os.environ | {"PYOVN_COMPILED": "0"}, check=True)
    return next(folder.glob("dist/*.deb"))


def test_package_on_debians_python_is_upgraded_under_traffic(machine, package_on_debians_python):
    shutil.copy(package_on_debians_python, machine.path("/root/earlier.deb"))
    machine.sh(f"{APT} ./earlier.deb")
    machine.follow("A host")
    machine.sh(f"{PORTS}{VMS}")
    machine.until(PING)
    before = processes(machine)

    machine.copy_package()
    machine.write("/root/paced_pings.py", PACED_PINGS.read_text())
    assert machine.sh(UPGRADE).startswith("0 of ")
    assert not before & processes(machine)
    assert machine.sh("find /usr/lib/pyovn -name 'python3.11'") == ""
    assert "Traceback" not in machine.sh("journalctl; cat /var/log/ovn/*.log /var/log/openvswitch/*.log")

    machine.sh("apt-get purge -y python3 python3.11-minimal")
    machine.reboot()
    machine.sh(VMS)
    machine.until(PING)


def test_package_replaces_debians_packages_but_keeps_their_ovsdb_server_for_a_raft_cluster(machine):
    cluster = "OVN_CTL_OPTS='--db-sb-cluster-local-addr=127.0.0.1'"
    machine.sh(f"{APT} ovn-central ovn-host")
    machine.until("ovn-nbctl show && ovn-sbctl show && systemctl start ovsdb-server")
    machine.write("/etc/default/ovn-central", cluster)
    machine.sh("systemctl restart ovn-ovsdb-server-sb")
    machine.until(LEADS)
    machine.sh(f"{PORTS} ovs-vsctl --no-wait set Open_vSwitch . external_ids:ovn-encap-ip=127.0.0.9")
    system_id = machine.sh("ovs-vsctl get Open_vSwitch . external_ids:system-id")

    machine.install()
    processes(machine)
    machine.until(f"{LEADS} && ovn-nbctl --timeout=5 --wait=sb sync")
    assert "pyovn" in machine.sh("ovs-appctl --version; ovn-appctl -t ovn-northd version").splitlines()[-1]
    assert (
        machine.sh("ovs-vsctl get Open_vSwitch . external_ids:system-id external_ids:ovn-encap-ip")
        == f'{system_id}"127.0.0.9"\n'
    )
    machine.sh("ls /var/lib/ovn/ovnnb_db.db.backup*; logrotate --debug /etc/logrotate.conf")

    machine.sh("dpkg --purge openvswitch-switch ovn-common ovn-host ovn-central")
    machine.write("/etc/default/ovn-central", cluster)
    machine.reboot()
    machine.until(LEADS)
    assert machine.sh("ovs-vsctl get Open_vSwitch . external_ids:system-id") == system_id
    machine.sh(f"ovn-ctl --enable join; {VMS}")
    machine.until(PING)

    machine.sh("apt-get remove -y pyovn")
    assert "pyovn" not in machine.sh("ovs-appctl --version")


def test_flows_survive_migration_from_debians_package_an_upgrade_and_migration_back(machine):
    # Replace modprobe, because Debian's Open vSwitch refuses to start without its kernel module, even for the userspace
    # datapath.
    machine.sh(
        f"{APT} openvswitch-switch; ln -sf /bin/true /sbin/modprobe; systemctl reset-failed; "
        "systemctl restart openvswitch-switch"
    )
    machine.sh("""
        ovs-vsctl add-br br-ex -- set Bridge br-ex datapath_type=netdev
        ovs-ofctl -O OpenFlow13 add-meter br-ex meter=1,pktps,band=type=drop,rate=10
        ovs-ofctl -O OpenFlow13 add-flow br-ex priority=9,icmp,actions=meter:1
    """)
    state = """
        ovs-ofctl -O OpenFlow13 --no-stats --sort dump-flows br-ex
        ovs-vsctl get Bridge br-ex datapath_id -- get Open_vSwitch . other_config
    """
    before = machine.sh(state)
    machine.copy_package()
    machine.sh("dpkg --extract pyovn_*.deb unpacked; unpacked/usr/lib/pyovn/bin/ovs-ctl save-flows")
    for step, is_ours in (
        (f"{APT} ./pyovn_*.deb", True),
        ("dpkg --install pyovn_*.deb", True),
        (f"{APT} openvswitch-switch pyovn-", False),
    ):
        machine.sh(step)
        assert ("pyovn" in machine.sh("ovs-appctl version"), machine.sh(state)) == (is_ours, before)


def test_debian_package_takes_over_the_databases_of_a_pip_installation(machine):
    machine.install()
    machine.sh(f"""
        systemctl stop openvswitch-switch
        {LIKE_PIP}
        apt-get purge -y pyovn
        PATH=/opt/pyovn/bin:$PATH
        ovn-ctl --enable start_northd
        {PORTS}
        test -f /etc/ovn/ovnnb_db.db
    """)
    machine.install()
    machine.sh("rm -r /opt/pyovn; systemctl restart ovn-central")
    assert "vm2" in machine.until("ovn-nbctl lsp-list net0")


OLD_UNIT = """\
# Written by ovn-ctl install-units, which may write it again. Options are in /etc/default/{unit}.
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/local/bin/{start}
[Install]
WantedBy=multi-user.target
"""
"""A systemd unit as release 26.3.0 wrote it. Such a unit ran all daemons of a group."""


def test_package_restarts_the_daemons_of_a_pip_installation(machine):
    machine.install()
    machine.sh(f"""
        {LIKE_PIP}
        apt-get purge -y pyovn; rm /var/lib/openvswitch/conf.db
        ln -s /opt/pyovn/bin/ov* /usr/local/bin
    """)
    starts = {
        "openvswitch-switch": "ovs-ctl start",
        "ovn-central": "ovn-ctl start_northd",
        "ovn-host": "ovn-ctl start_controller",
    }
    for unit, start in starts.items():
        machine.write(f"/etc/systemd/system/{unit}.service", OLD_UNIT.format(unit=unit, start=start))
        machine.sh(f"systemctl enable --now {unit}")
    machine.sh(f"ovn-ctl join; ovn-ctl start_ic_nb_ovsdb; {PORTS}{VMS}")
    machine.until(PING)
    warnings = [line for line in machine.sh(f"{APT} ./pyovn_*.deb 2>&1").splitlines() if line.startswith("pyovn: ")]
    assert len(warnings) == 2 and "ovn_ic_nb_db" in warnings[0] and "pip uninstall pyovn" in warnings[1]
    machine.sh("ovn-ctl stop_ic_nb_ovsdb; rm -r /opt/pyovn /usr/local/bin/ov*")
    assert machine.run("grep -l /opt/pyovn /proc/[0-9]*/maps").stdout == ""
    assert_supervised_by_systemd_alone(machine)
    machine.until(PING)


def test_promoted_backup_server_stays_active_after_a_reload_and_a_reboot(machine):
    is_active = "ovn-ctl status_ovnnb | grep -x running/active"
    machine.install()
    machine.sh("ovn-ctl --enable start_northd --db-nb-sync-from-addr=127.0.0.1 --db-nb-sync-from-port=6651")
    machine.sh("ovn-ctl promote_ovnnb && ovn-nbctl ls-add after && systemctl reload ovn-central")
    machine.until(is_active)
    machine.reboot()
    machine.until(f"{is_active} && ovn-nbctl ls-list | grep after")
    machine.sh("ovn-ctl demote_ovnnb --db-nb-sync-from-addr=127.0.0.1 --db-nb-sync-from-port=6651")
    machine.reboot()
    machine.until("ovn-ctl status_ovnnb | grep -x running/backup")
