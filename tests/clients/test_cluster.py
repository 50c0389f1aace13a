"""The life of a cluster under systemd: it grows, loses members and is restored, while two VMs exchange packets.

host1 to host3 are central nodes, host4 and host5 have the VMs, and host1 is a host too. The members run the server of
Debian's openvswitch-common.
"""

import re
from contextlib import closing

import pytest

from tests.clients.deployment import Deployment
from tests.clients.roots import APT, Layer, root
from tests.docs.pages import ROOT

LAYER = Layer("cluster", f"{APT} --download-only openvswitch-common")
MEMBERS = ("host1", "host2", "host3")
REMOTE = "ovs-vsctl get Open_vSwitch . external_ids:ovn-remote"
KEYS = "ovn-nbctl ls-list; ovn-sbctl --bare --columns=_uuid,tunnel_key list Port_Binding | sort"
INTERRUPTED = "/usr/lib/pyovn/bin/python3 interrupted.py"
LONG_S = 1800


@pytest.fixture
def site(package, tmp_path):
    with closing(Deployment(root(LAYER), tmp_path, package, 6)) as made:
        yield made


def provide_script(machine, name):
    machine.write(f"/root/{name}", (ROOT / "tests/integration" / name).read_text())


def install(site, name):
    site.boot(name)
    site[name].install()
    provide_script(site[name], "interrupted.py")


def reinstall(site, name):
    """Replace a machine by an empty one with the same address."""
    site[name].close()
    install(site, name)


def token(site, member, words):
    return site[member].sh(f"ovn-ctl invite {words}").strip()


def add_member(site, inviter, name, ovn_ctl="ovn-ctl"):
    site[name].sh(f"{APT} openvswitch-common")
    return site[name].sh(f"{ovn_ctl} --enable join {token(site, inviter, f'--central {name}')}", LONG_S)


def await_remotes(site, *numbers):
    wanted = ",".join(f"ssl:192.0.2.{number}:6642" for number in numbers)
    for name in ("host4", "host5"):
        site[name].until(f"""test $({REMOTE}) = '"{wanted}"'""")


def change_reaches_hosts(site, member, port):
    """Bind a new port on host4, which takes both databases, ovn-northd and a relay."""
    site["host4"].sh(
        f"ovs-vsctl add-port br-int {port} -- set Interface {port} type=internal external_ids:iface-id={port}"
    )
    site[member].until(f"ovn-nbctl --timeout=10 --may-exist lsp-add sw0 {port}")
    site[member].until(f"ovn-nbctl --timeout=10 wait-until Logical_Switch_Port {port} up=true")


def begin(site):
    for name in ("host1", "host2", "host3", "host4", "host5"):
        install(site, name)
    site["host1"].sh("ovn-ctl --enable start_northd; ovn-ctl --enable join --encap-ip=192.0.2.1; ovn-nbctl ls-add sw0")
    for number in (4, 5):
        site[f"host{number}"].sh(
            f"ovn-ctl --enable join {token(site, 'host1', f'--db-sb-addr=192.0.2.1 host{number}')}"
        )
        site.add_vm(number)
    site.check_traffic()
    provide_script(site["host4"], "paced_pings.py")
    site["host4"].sh("ip netns exec vm4 python3 paced_pings.py 0.05 10.0.0.5 >pings 2>&1 & echo $! >pings.pid")
    site["host4"].until("test -s pings")


def grow(site):
    assert "openvswitch-common" in site["host1"].run("ovn-ctl invite --central host2").stderr
    site["host1"].sh(f"{APT} openvswitch-common")
    keys = site["host1"].sh(KEYS)
    add_member(site, "host1", "host2")
    assert int(add_member(site, "host2", "host3", INTERRUPTED).split()[-1]) > 10
    await_remotes(site, 1, 2, 3)
    for name in MEMBERS:
        assert site[name].sh(KEYS) == keys
        in_units = "for file in /run/ovn/*.pid; do grep -h '^0::' /proc/$(cat $file)/cgroup; done"
        assert all(line.endswith(".service") for line in site[name].sh(in_units).splitlines())


def cut_the_power_of_each(site):
    install(site, "host6")
    for index, name in enumerate(MEMBERS):
        other = MEMBERS[index - 1]
        site[name].cut_power()
        change_reaches_hosts(site, other, f"p{index}")
        if name == "host1":
            site["host6"].sh(f"ovn-ctl --enable join {token(site, other, 'host6')}")
        elif name == "host2":
            site[other].sh("ovn-ctl remove-host host6")
        site.boot(name)
        site[name].until("test $(ovn-ctl list-members | grep -c present) = 3")


def answering_ports(site, host, member):
    """The TCP ports of a member that accept a host's certificate. A Raft port would let the request time out."""
    files = "-p /etc/ovn/host-privkey.pem -c /etc/ovn/host-cert.pem -C /etc/ovn/central-cacert.pem"
    ports = set(re.findall(r":(\d+) ", site[member].sh("ss -Hltn"))) - {"6649"}
    assert ports == {"6642", "6643", "6644", "16643", "16644"}
    ask = f"ovsdb-client --timeout=5 {files} list-dbs ssl:192.0.2.{member[-1]}"
    return {port for port in ports if re.search("OVN_|Alarm", site[host].sh(f"{ask}:{port} 2>&1 || true"))}


def try_each_port(site):
    for member in MEMBERS:
        assert answering_ports(site, "host4", member) == {"6642"}
        assert answering_ports(site, "host6", member) == set()
    assert "host6" not in site["host2"].sh("ovn-sbctl list Chassis")
    site["host6"].cut_power()


def replace_a_dead_member(site):
    reinstall(site, "host2")
    site["host3"].until("ovn-ctl remove-member host2")
    await_remotes(site, 1, 3)
    add_member(site, "host3", "host2")
    await_remotes(site, 1, 2, 3)
    change_reaches_hosts(site, "host2", "replaced")
    site["host2"].until("pyovn doctor")


def destroy_all_and_restore(site):
    keys = site["host1"].sh(KEYS)
    site["host1"].sh("ovn-ctl backup central.backup")
    backup = site["host1"].path("/root/central.backup").read_bytes()
    assert "cluster that works" in site["host1"].run("ovn-ctl restore central.backup").stderr
    for name in MEMBERS:
        site[name].cut_power()
    reinstall(site, "host1")
    site["host1"].path("/root/central.backup").write_bytes(backup)
    assert int(site["host1"].sh(f"{INTERRUPTED} restore central.backup", LONG_S).split()[-1]) > 10
    assert site["host1"].sh(KEYS) == keys
    await_remotes(site, 1)
    site["host1"].cut_power()
    site.boot("host1")
    change_reaches_hosts(site, "host1", "restored")
    site["host1"].until("ovn-nbctl --wait=hv --timeout=10 sync")
    assert sorted(site["host1"].sh("ovn-sbctl --bare --columns=name list Chassis").split()) == [
        "host1",
        "host4",
        "host5",
    ]
    assert "host6: revoked" in site["host1"].sh("ovn-ctl list-certificates")


def test_cluster_grows_loses_members_and_is_restored_without_losing_a_packet(site):
    for step in (begin, grow, cut_the_power_of_each, try_each_port, replace_a_dead_member, destroy_all_and_restore):
        print(step.__name__)
        step(site)
    site["host4"].sh("kill $(cat pings.pid)")
    print(lost := site["host4"].until("grep lost pings"))
    assert lost.startswith("0 of ")
