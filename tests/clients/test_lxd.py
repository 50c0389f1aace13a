"""LXD with an OVN network."""

from tests.clients.machine import BUSYBOX
from tests.clients.roots import APT, Layer

LAYER = Layer("lxd", f"{APT} lxd dnsmasq-base nftables")

WITHIN_A_CONTAINER = """
mkdir -p /dev/.lxc/proc /dev/.lxc/sys; mount -t proc proc /dev/.lxc/proc; mount -t sysfs sysfs /dev/.lxc/sys
"""
"""A script that mounts proc and sysfs for LXD. An unprivileged container may mount them only if they are already
mounted somewhere with nothing mounted on top.
"""
IMAGE = f"""
{BUSYBOX}
printf '::sysinit:ip link set eth0 up\\n::respawn:udhcpc -f -s /etc/lease\\n::respawn:httpd -f -h /www\\n' >rootfs/etc/inittab
cat >rootfs/etc/lease <<'END'
#!/bin/sh
[ $1 = bound ] && ip address add $ip/$mask dev eth0 && ip route add default via $router && echo nameserver $dns >/etc/resolv.conf
END
chmod +x rootfs/etc/lease
printf 'architecture: %s\\ncreation_date: 1\\n' $(uname -m) >metadata.yaml
tar -cf busybox.tar metadata.yaml rootfs
lxd waitready
lxc storage create default dir; lxc profile device add default root disk path=/ pool=default; lxc image import busybox.tar --alias busybox
"""  # noqa: E501
ACL = """
lxc network acl create web
lxc network acl rule add web ingress action=allow protocol=tcp destination_port=80
lxc config device set c1 eth0 security.acls=web
"""


def test_containers_get_dhcp_dns_an_uplink_a_network_forward_and_an_acl(machine):
    machine.join()
    machine.sh(WITHIN_A_CONTAINER + IMAGE)
    machine.follow("LXD")
    machine.sh("lxc launch busybox c2 --network ovn0")
    assert machine.until("lxc exec c2 -- wget -q -O - http://c1.lxd/") == "hello\n"
    machine.until("lxc exec c2 -- ping -c 1 -W 1 192.0.2.1")
    machine.until("lxc exec c2 -- ping -c 1 -W 1 $(lxc list c1 --format=csv --columns=6 | cut -d ' ' -f 1)")
    machine.sh(
        "lxc network forward create ovn0 198.51.100.2 target_address=10.1.0.2; "
        "ip route replace 198.51.100.0/24 via 192.0.2.100"
    )
    assert machine.until("busybox wget -q -O - http://198.51.100.2/") == "hello\n"
    machine.sh(f"{ACL} ovn-nbctl --wait=hv sync")
    assert machine.until("lxc exec c2 -- wget -q -O - http://10.1.0.2/") == "hello\n"
    assert machine.run("lxc exec c2 -- ping -c 1 -W 1 10.1.0.2").returncode == 1
    assert "Logical_Router_Policy" not in machine.sh("cat /var/log/ovn/ovn-northd.log")
    machine.sh("lxc delete --force c1 c2; lxc network delete ovn0; lxc network delete uplink0")
    assert machine.sh("ovn-nbctl show; ovs-vsctl list-br") == "br-int\n"
