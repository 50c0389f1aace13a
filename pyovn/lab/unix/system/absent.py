"""Programs that tutorials commonly use but the lab lacks, each with the reason that it prints."""

from __future__ import annotations

from pyovn.lab.unix.shell import Outcome, Program

NO_PROCESSES = "the lab's hosts have no disks, users or processes"
REASONS = {
    "a simulated host cannot be rebooted, and need not be": "reboot shutdown poweroff halt init",
    "the lab has no editors; write the file with `cat > FILE`": "vi vim nvim nano emacs visudo crontab",
    "the lab has no containers; its guests are network namespaces": (
        "docker podman kubectl kind minikube helm crictl lxc incus ctr nerdctl ovn-cni ovs-docker"
    ),
    ("the lab has no hypervisor; its guests are network namespaces"): (
        "virsh virt-install qemu-img qemu-system-x86_64 kvm vagrant multipass"
    ),
    "the lab has no OpenStack": "openstack neutron nova glance keystone cinder devstack",
    "the lab downloads and builds nothing; the programs of OVN and Open vSwitch are there": (
        "git make cmake gcc configure boot.sh pip pip3 rpmbuild dpkg-buildpackage autoreconf tar unzip npm go cargo"
    ),
    (
        "each host of the lab has its own shell; remote logins are not supported"
    ): "ssh scp rsync ssh-copy-id ssh-keygen telnet",
    "network devices are set up with `ip` here": "nmcli nmtui netplan ifup ifdown networkctl vconfig tunctl",
    "packets are shown by `tcpdump` here": "tshark wireshark scapy",
    "connections are shown by `ovs-dpctl dump-conntrack` here": "conntrack",
    "in the lab, `ssl:` connects without certificates": "ovs-pki openssl",
    "it needs strongSwan; the lab's tunnels are not encrypted": "ovs-monitor-ipsec",
    "the lab's files have no links; use `cp`": "ln",
    NO_PROCESSES: (
        "mount umount fdisk lsblk df du useradd usermod groupadd passwd chpasswd ps top htop free lscpu lspci "
        "dmesg journalctl"
    ),
}


def absent_programs() -> dict[str, Program]:
    """The missing programs by name. Each prints why the lab lacks it."""
    return {name: _missing(name, why) for why, names in REASONS.items() for name in names.split()}


def _missing(name: str, why: str) -> Program:
    return lambda words, namespace, stdin: Outcome(err=f"{name}: {why}\n", status=1, absent=why)
