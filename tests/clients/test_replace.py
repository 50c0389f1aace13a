"""`pyovn replace` and `pyovn restore` from the bundle, in Debian 13's own packages of OVN 25.03."""

import json
import subprocess
import sys
from contextlib import closing

import pytest

from tests.clients import upstream_host as host
from tests.clients.deployment import Deployment
from tests.clients.image import STORAGE
from tests.clients.machine import Machine
from tests.clients.podman import WITHIN_A_CONTAINER
from tests.clients.replacement_guide import GUIDE, SCHEMA_VERSIONS, SERVERS, follow, refusal
from tests.clients.roots import APT, CACHE, ENTER, ENV, UPSTREAM, Layer, root_of
from tests.clients.upstream_host import OVN_CTL, OVS_CTL, PYOVN, SUITE, connection, runs_pyovn, take_step
from tests.docs.pages import ROOT, blocks
from tests.integration.needs import need

RPM = Layer("rpm", f"{APT} rpm")
PODMAN = Layer("podman", f"{APT} podman runc")
UPGRADE_PACKAGES = """
for package in /opt/packages/*.deb; do
    rm -rf unpacked; dpkg-deb --raw-extract $package unpacked
    sed -i -E 's/^Version: .*/&.1/; s/ \\(= [^)]*\\)//g' unpacked/DEBIAN/control
    [ ! -e unpacked/usr/bin/ovn-controller ] || echo upgraded >>unpacked/usr/bin/ovn-controller
    rm unpacked/DEBIAN/md5sums; dpkg-deb -Znone --build unpacked .
done
dpkg --install ./*.deb
"""
RPM_SPEC = """
Name: ovn
Version: 25.03.%{patch_level}
Release: 1
Summary: Some of Debian's files, as a package for rpm
License: Apache-2.0
AutoReqProv: no
%define __os_install_post %{nil}
%description
%install
cp --parents /usr/bin/ovn-controller /usr/bin/ovn-northd /usr/share/ovn/ovn-?b.ovsschema %{buildroot}
echo %{version} >>%{buildroot}/usr/bin/ovn-controller
%files
/usr/bin/*
/usr/share/ovn/*
"""


@pytest.fixture
def boot(request, bundle, tmp_path):
    """A function that starts a central node which is also a host, and unpacks the bundle there."""

    def boot(*layers):
        machine = Machine(root_of(SUITE, UPSTREAM, *layers), tmp_path, bundle)
        request.addfinalizer(machine.close)
        machine.boot()
        host.join(machine)
        host.add_vms(machine)
        machine.copy_package()
        follow(machine, "Unpack the bundle")
        return machine

    return boot


def upgrade_cloud(machine):
    for program in ("ovn-controller", "ovn-northd"):
        take_step(machine, f"replace {program}")
        host.check_traffic(machine)


def test_guide_replaces_the_daemons_and_returns_by_the_backups(boot):
    machine = boot()
    old_schemas = machine.sh(SCHEMA_VERSIONS)
    follow(machine, "See what can be replaced")
    assert "too old" in refusal(machine, "replace ovn-northd")
    host.check_untouched(machine)

    with connection(machine, "replace ovn-controller"):
        follow(machine, "Replace the hosts")
    with connection(machine, "replace ovn-northd"):
        follow(machine, "Replace the central node")
    follow(machine, "Check the result")
    host.check_status(machine)
    assert runs_pyovn(machine, "ovn-controller") and runs_pyovn(machine, "ovn-northd")
    assert machine.sh(SCHEMA_VERSIONS) != old_schemas

    assert "too old" in refusal(machine, "restore ovn-controller")
    for program in ("schemas", "ovn-northd"):
        assert "has been converted" in refusal(machine, f"restore {program}")
    with connection(machine, "restore ovn-northd"):
        follow(machine, "Return to the backup")
    with connection(machine, "restore ovn-controller"):
        take_step(machine, "restore ovn-controller")
    assert not runs_pyovn(machine, "ovn-controller") and not runs_pyovn(machine, "ovn-northd")
    assert machine.sh(SCHEMA_VERSIONS) == old_schemas
    host.check_status(machine)
    host.check_untouched(machine)


def test_database_servers_are_replaced_and_restored_under_traffic(boot):
    machine = boot()
    switch = machine.sh("pidof ovs-vswitchd")
    with connection(machine, "restart of upstream's ovsdb-server, for comparison"):
        machine.sh("systemctl restart --job-mode=ignore-dependencies ovsdb-server")
    for verb in ("replace", "restore"):
        with connection(machine, f"{verb} ovsdb-server"):
            take_step(machine, f"{verb} ovsdb-server")
        assert {runs_pyovn(machine, server) for server in SERVERS} == {verb == "replace"}
        host.check_status(machine)
        machine.sh(f"ovn-nbctl --wait=hv ls-add after-{verb}")
        assert take_step(machine, f"{verb} ovsdb-server")["restart"] == []
    assert "after-replace" in machine.sh("ovn-nbctl ls-list")
    assert machine.sh("pidof ovs-vswitchd") == switch
    host.check_untouched(machine)


def test_switch_is_replaced_and_restored_on_the_kernel_module(unpacked):
    need("qemu-system-x86_64", "cpio")
    lower = f"{unpacked}:{root_of(SUITE, UPSTREAM)}"
    shared = [word for folder in (sys.base_prefix, ROOT, CACHE, unpacked) for word in ("-r", folder)]
    script = (sys.executable, "-m", "tests.clients.replaced_switch", lower)
    subprocess.run(["tests/kernels/guest.sh", "-c", *shared, "6.12", *script], cwd=ROOT, check=True)


def test_restored_switch_is_not_bypassed_by_the_ebpf_datapath(boot):
    machine = boot()
    take_step(machine, "replace --force ovs-vswitchd")
    host.check_traffic(machine)
    machine.sh(f"{PYOVN} restore --force ovs-vswitchd; systemctl reload ovs-vswitchd")
    assert "eBPF datapath" in refusal(machine, "doctor")

    for verb in ("replace", "restore"):
        take_step(machine, f"{verb} --force ovs-vswitchd")
        host.check_traffic(machine)
    assert "eBPF datapath" not in machine.run(f"{PYOVN} doctor").stdout
    machine.sh("ovs-ofctl add-flow br-int priority=65535,ip,actions=drop; ovs-appctl revalidator/purge")
    assert machine.run("ip netns exec vm1 ping -c 1 -W 1 10.0.2.2").returncode == 1
    host.check_status(machine)


def test_checks_count_a_step_that_still_waits_for_its_restart(boot):
    machine = boot()
    take_step(machine, "replace ovn-controller")
    host.check_traffic(machine)
    machine.sh(f"{PYOVN} restore ovn-controller")
    assert "after their next restarts" in refusal(machine, "replace ovn-northd")
    machine.sh(f"{PYOVN} replace ovn-controller ovn-northd")
    assert "after their next restarts" in refusal(machine, "restore ovn-controller")
    machine.sh(f"{PYOVN} restore ovn-controller ovn-northd")
    host.check_untouched(machine)


def test_check_finds_pins_unknown_flows_and_ignored_settings(boot):
    machine = boot()
    # No controller can use this ACL, so it is no obstacle.
    machine.sh("ovn-nbctl --wait=hv acl-add s1 to-lport 5 'mistyped == 1' drop")
    assert machine.sh(f"{PYOVN} replace --check ovn-controller") == "1. ovn-controller: ready\n"
    # But pyovn's ovn-northd would make it drop.
    assert "would change the effect of 1 faulty row" in refusal(machine, "replace --check ovn-northd")
    machine.sh("ovn-nbctl acl-del s1 to-lport 5 'mistyped == 1'")

    machine.sh("ovs-vsctl set Open_vSwitch . external_ids:ovn-match-northd-version=true")
    (step,) = json.loads(refusal(machine, "replace --json ovn-controller"))["steps"]
    (obstacle,) = step["obstacles"]
    machine.sh(f"{obstacle['advice']}; {PYOVN} replace --check ovn-controller")

    machine.sh("ovn-nbctl set NB_Global . options:ignore_old_chassis=true")
    assert "warning: ovn-controller on" in machine.sh(f"{PYOVN} replace --check ovn-northd")

    machine.sh("ovn-nbctl --wait=sb set NB_Global . options:ls_dnat_mod_dl_dst=false")
    for program in ("ovn-controller", "ovn-northd"):
        assert "Kube-OVN" in refusal(machine, f"replace {program}")

    # A paused controller keeps the flow installed, as a patched one would.
    machine.sh("""
        ovn-appctl -t ovn-northd pause; ovn-appctl debug/pause
        flow=$(ovn-sbctl --bare --columns=_uuid find Logical_Flow match='"eth.dst == 02:00:00:00:00:01"')
        ovn-sbctl set Logical_Flow $flow actions='"patched_action;"'
        ovs-vsctl --id=@n create NetFlow targets='"127.0.0.1:2055"' -- set Bridge br-int netflow=@n
        ovs-vsctl set Open_vSwitch . other_config:hw-offload=true
        ovs-vsctl add-port br-int nic -- set Interface nic type=dpdk
    """)
    found = refusal(machine, "replace --check")
    for text in ("cannot parse 1 logical flow", "warning: NetFlow", "obstacle: hardware offload", "obstacle: DPDK"):
        assert text in found

    machine.sh("systemctl stop ovn-central")
    assert "not checked: releases" in refusal(machine, "replace ovn-controller")
    host.check_untouched(machine)


def test_package_upgrade_keeps_the_replacements_and_renews_the_originals(boot):
    machine = boot()
    upgrade_cloud(machine)
    take_step(machine, "replace --force ovsdb-server ovs-vswitchd")
    host.check_traffic(machine)
    state = f"{SCHEMA_VERSIONS}; ovn-sbctl get SB_Global . _uuid; ovn-nbctl ls-list"
    before = machine.sh(state)

    machine.sh(UPGRADE_PACKAGES)
    machine.sh("systemctl stop ovn-central ovn-northd 'ovn-ovsdb-server-*'; systemctl start ovn-central")
    host.check_traffic(machine)
    assert machine.sh(state) == before
    assert all(runs_pyovn(machine, daemon) for daemon in (*SERVERS, "ovs-vswitchd", "ovn-controller", "ovn-northd"))
    host.check_status(machine)

    stopped = machine.sh(f"for each in controller ovsdb northd; do {OVN_CTL} stop_$each; done; {OVS_CTL} stop")
    assert stopped.count("Exiting") == 6 and "SIGKILL" not in stopped
    machine.until("! pidof ovn-controller ovn-northd ovs-vswitchd ovsdb-server")
    assert "has been converted" in refusal(machine, "restore schemas")
    machine.sh(f"{PYOVN} restore --force ovn-controller ovn-northd ovs-vswitchd ovsdb-server")
    assert machine.path("/usr/bin/ovn-controller").read_bytes().endswith(b"upgraded\n")
    host.check_untouched(machine)


def test_doctor_notices_another_alternative_and_restore_follows_a_removed_package(boot):
    machine = boot()
    machine.sh(f"""
        cp /usr/sbin/ovs-vswitchd /usr/lib/other-switch
        {PYOVN} replace --force ovs-vswitchd ovn-controller
        update-alternatives --install /usr/sbin/ovs-vswitchd ovs-vswitchd /usr/lib/other-switch 200
    """)
    assert "undone the replacement of ovs-vswitchd" in refusal(machine, "doctor")
    assert "pyovn" in machine.sh(f"{PYOVN} replace --force ovs-vswitchd >/dev/null; ovs-vswitchd --version")

    machine.sh(f"dpkg --remove ovn-host; {PYOVN} restore --force ovs-vswitchd ovn-controller")
    assert not machine.path("/usr/bin/ovn-controller").exists()
    machine.sh("dpkg --install /opt/packages/ovn-host_*; cmp /usr/lib/other-switch /usr/lib/openvswitch-switch/*d")
    host.check_untouched(machine)


def test_upgrade_by_rpm_keeps_the_schemas_and_doctor_notices_the_daemons(boot):
    machine = boot(RPM)
    machine.write("/root/ovn.spec", RPM_SPEC)
    machine.sh("""
        for level in 0 1; do rpmbuild -bb --define "patch_level $level" ovn.spec; done
        rm -r /usr/bin/dpkg* /var/lib/dpkg
        rpm --install rpmbuild/RPMS/*/ovn-25.03.0-*
    """)
    assert "puts upstream's ovn-controller back and restarts it" in machine.sh(
        f"{PYOVN} replace --check ovn-controller"
    )
    machine.sh("mkdir -p /etc/rpm; echo %_netsharedpath /srv >/etc/rpm/macros")
    assert "another file overrides" in machine.run(f"{PYOVN} replace schemas").stderr
    assert "schemas: original" in machine.sh(f"{PYOVN} replace; test ! -e /etc/rpm/macros.zz-pyovn; rm /etc/rpm/macros")
    with connection(machine, "replace without dpkg"):
        upgrade_cloud(machine)
    schemas = machine.sh("cksum /usr/share/ovn/*.ovsschema")

    machine.sh("rpm --upgrade rpmbuild/RPMS/*/ovn-25.03.1-*")
    assert machine.sh("cksum /usr/share/ovn/*.ovsschema") == schemas
    assert refusal(machine, "doctor").count("has undone the replacement") == 2
    upgrade_cloud(machine)
    assert "undone" not in machine.run(f"{PYOVN} doctor").stdout
    machine.sh("echo %_netsharedpath /srv >/etc/rpm/macros")
    assert refusal(machine, "doctor").count("an upgrade by rpm would overwrite") == 2
    machine.sh("rm /etc/rpm/macros")

    follow(machine, "Return to the backup")
    host.check_traffic(machine)
    take_step(machine, "restore ovn-controller")
    host.check_traffic(machine)
    assert machine.path("/usr/bin/ovn-controller").read_bytes().endswith(b"25.03.1\n")
    assert machine.sh("rpm --eval '%{?_netsharedpath}'") == "\n"


def test_bundle_is_upgraded_and_removed_under_traffic(boot):
    machine = boot()
    take_step(machine, "replace ovn-controller")
    executable = "readlink /proc/$(cat /run/ovn/ovn-controller.pid)/exe"
    old = machine.sh(executable)
    build = machine.sh("readlink /opt/pyovn/current").strip()
    with connection(machine, "upgrade of the bundle"):
        machine.sh(f"tar -C /opt --transform s/{build}/next/ -xf pyovn-bundle-*.tar.gz")
        assert machine.sh(executable) == old
        take_step(machine, "replace")
        assert machine.sh(executable).startswith("/opt/pyovn/next/")
        machine.sh(f"rm -r /opt/pyovn/{build}")

    with connection(machine, "removal of the bundle without a restore"):
        machine.sh("mv /opt/pyovn /opt/moved")
        assert "has been removed" in machine.run("/opt/moved/bin/pyovn doctor").stdout
        machine.sh(f"{OVN_CTL} stop_controller --restart; systemctl restart ovn-controller")
    assert not runs_pyovn(machine, "ovn-controller")
    host.check_status(machine)

    machine.sh("mv /opt/moved /opt/pyovn")
    follow(machine, "Remove the bundle")
    assert not machine.path("/opt/pyovn").exists()
    host.check_untouched(machine)


def test_daemons_keep_the_user_of_the_installation(boot):
    machine = boot()
    machine.sh("""
        systemctl stop ovn-central ovn-northd 'ovn-ovsdb-server-*'
        useradd --system ovn; echo OVN_CTL_OPTS=--ovn-user=ovn:ovn >/etc/default/ovn-central
        systemctl start ovn-central
    """)
    host.check_traffic(machine)
    upgrade_cloud(machine)
    take_step(machine, "replace ovsdb-server")
    host.check_traffic(machine)
    for daemon in ("ovn-northd", "ovnnb_db", "ovnsb_db"):
        assert runs_pyovn(machine, daemon)
        assert machine.sh(f"ps -o user= -p $(cat /run/ovn/{daemon}.pid)") == "ovn\n"
    assert "/var/lib/ovn (databases)" in machine.sh("ovn-northd --help")


def remotes(port):
    return ",".join(f"tcp:192.0.2.{number}:{port}" for number in (1, 2, 3))


def form_cluster(machine, number):
    options = [f"--ovn-northd-nb-db={remotes(6641)}", f"--ovn-northd-sb-db={remotes(6642)}"]
    for db in ("nb", "sb"):
        options += f"--db-{db}-cluster-local-addr=192.0.2.{number}", f"--db-{db}-create-insecure-remote=yes"
        options.append(f"--db-{db}-cluster-remote-addr=192.0.2.1" if number > 1 else f"--db-{db}-election-timer=4000")
    machine.sh("systemctl stop ovn-central ovn-northd 'ovn-ovsdb-server-*'; rm /var/lib/ovn/*.db")
    machine.write("/etc/default/ovn-central", f'OVN_CTL_OPTS="{" ".join(options)}"\n')
    machine.write("/usr/local/bin/ovn-nbctl", f'#!/bin/sh\nOVN_NB_DB={remotes(6641)} exec /usr/bin/ovn-nbctl "$@"\n')
    machine.sh("chmod +x /usr/local/bin/ovn-nbctl; systemctl start ovn-central")
    await_cluster(machine)


def await_cluster(machine):
    for db, name in (("nb", "OVN_Northbound"), ("sb", "OVN_Southbound")):
        machine.until(f"ovsdb-client --timeout=10 wait unix:/run/ovn/ovn{db}_db.sock {name} connected")


def go_back(site, keeps_changes):
    """The steps for a cluster in `pyovn help restore`."""
    first = site["host1"]
    first.sh("for db in nb sb; do ovsdb-client backup unix:/run/ovn/ovn${db}_db.sock >ovn${db}_db.latest; done")
    for member in site.machines.values():
        member.sh("systemctl stop ovn-central ovn-northd 'ovn-ovsdb-server-*'; mv /var/lib/ovn/*.db /root")
    if keeps_changes:
        first.sh("for file in *.latest; do cp $file /var/lib/ovn/${file%.*}.db; done")
        first.sh(f"{PYOVN} restore --keep-changes ovn-northd")
    else:
        first.sh("for backup in /var/lib/ovn/*.before-pyovn; do cp $backup ${backup%.*}; done")
    for member in site.machines.values():
        member.sh(f"{PYOVN} restore --force ovn-northd; systemctl start ovn-central")
        await_cluster(member)
        member.until("ovn-nbctl --wait=sb --timeout=10 sync")


@pytest.mark.parametrize("keeps_changes", [False, True])
def test_cluster_keeps_upstream_raft_while_everything_else_is_replaced(unpacked, tmp_path, keeps_changes):
    with closing(Deployment(f"{unpacked}:{root_of(SUITE, UPSTREAM)}", tmp_path, None, 3)) as site:
        for number, name in enumerate(site.machines, 1):
            site.boot(name)
            form_cluster(site[name], number)
        first = site["host1"]
        old_schemas = first.sh(SCHEMA_VERSIONS)
        take_step(first, "replace ovsdb-server")
        relay = f"--db-sb-relay-remote={remotes(6642)} --db-sb-relay-use-remote-in-db=no"
        first.sh(f"{OVN_CTL} start_sb_relay_ovsdb {relay}")
        host.join(first, remote="unix:/run/ovn/ovnsb_relay_db.sock")
        host.add_vms(first)

        with connection(first, "cluster"):
            take_step(first, "replace ovn-controller")
            host.check_traffic(first)
            for member in site.machines.values():
                take_step(member, "replace ovsdb-server ovn-northd")
                await_cluster(member)
                host.check_traffic(first)

        assert runs_pyovn(first, "ovnsb_relay_db")
        for member in site.machines.values():
            assert [runs_pyovn(member, daemon) for daemon in (*SERVERS, "ovn-northd")] == [True, False, False, True]
            assert "pyovn executes upstream's" in member.path("/var/log/ovn/ovsdb-server-sb.log").read_text()
            assert member.sh(SCHEMA_VERSIONS) != old_schemas
            assert "has been converted" in refusal(member, "restore schemas")
            host.check_status(member)

        first.sh("ovn-nbctl ls-add made-under-pyovn")
        go_back(site, keeps_changes)
        assert ("made-under-pyovn" in first.sh("ovn-nbctl ls-list")) == keeps_changes
        first.sh(f"{OVN_CTL} restart_sb_relay_ovsdb {relay}")
        take_step(first, "restore ovn-controller")
        host.check_traffic(first)
        assert {member.sh(SCHEMA_VERSIONS) for member in site.machines.values()} == {old_schemas}


def test_derived_image_runs_the_controller_with_default_capabilities(boot):
    machine = boot(PODMAN)
    machine.sh(WITHIN_A_CONTAINER + STORAGE)
    left_out = " ".join(f"--exclude=./{path}/*" for path in ("opt", "root", "var/cache", "var/lib/apt", "var/log"))
    machine.sh(f"set -f; tar -C / --one-file-system {left_out} -c . | podman import --change ENV=PATH=$PATH - base")
    (recipe,) = blocks(GUIDE, "In a container image", language="dockerfile")
    machine.write("/root/Containerfile", recipe)
    # The test machine cannot raise its limits to podman's defaults.
    limits = "--ulimit nofile=1024 --ulimit nproc=1024"
    built = machine.sh(f"podman build {limits} --network none --build-arg BASE=localhost/base --tag derived .")
    assert "not checked: releases" in built

    # These are the volumes and the command line of Kolla-Ansible.
    volumes = "-v /run/openvswitch:/run/openvswitch -v /run/ovn:/run/ovn"
    daemon = "/usr/bin/ovn-controller --pidfile=/run/ovn/ovn-controller.pid unix:/run/openvswitch/db.sock"
    with connection(machine, "image"):
        machine.sh(f"{OVN_CTL} stop_controller --restart")
        machine.sh(f"podman run -d {limits} --name controller --network host {volumes} derived {daemon}")
        assert "pyovn" in machine.until("podman exec controller ovn-appctl -t ovn-controller version")
    machine.sh("podman exec controller pidof ovn-controller")


def test_bundle_runs_on_debian_11_without_python(unpacked, tmp_path):
    namespaces = ("unshare", "--net", "--mount", "--pid", "--kill-child")
    script = f"if command -v python3; then exit 1; fi; {PYOVN} lab -c 'vm1 ping -c 1 vm2'"
    command = (*namespaces, "sh", ENTER, f"{unpacked}:{root_of('bullseye')}", tmp_path, "sh", "-ec", script)
    assert "1 received" in subprocess.check_output(command, env=ENV, text=True)
