"""libvirt with a VM in QEMU.

The VM needs no disk: its boot ROM asks for an address, and answers pings while it waits for a file.
"""

from tests.clients.machine import blocks
from tests.clients.roots import APT, Layer

LAYER = Layer("libvirt", f"{APT} libvirt-daemon-system libvirt-clients qemu-system-x86")

WITHIN_A_CONTAINER = """
printf '%s\\n' 'security_driver="none"' 'cgroup_controllers=[]' 'namespaces=[]' 'remember_owner=0' >>/etc/libvirt/qemu.conf
systemctl restart libvirtd
"""  # noqa: E501
DOMAIN = """
<domain type='qemu'>
  <name>vm1</name>
  <memory unit='MiB'>64</memory>
  <os><type arch='x86_64'>hvm</type><boot dev='network'/><bios rebootTimeout='0'/></os>
  <devices>{interface}</devices>
</domain>
"""
NETWORK = """
ovn-nbctl ls-add net0 -- lsp-add net0 host -- lsp-set-addresses host "02:00:00:00:00:09 10.5.0.9"
ovs-vsctl add-port br-int host -- set Interface host type=internal external_ids:iface-id=host 'mac="02:00:00:00:00:09"'
ip address add 10.5.0.9/24 dev host; ip link set host up
"""
DHCP = """
ovn-nbctl lsp-set-dhcpv4-options 5d1c3a52-0000-4000-8000-000000000001 $(ovn-nbctl create DHCP_Options cidr=10.5.0.0/24 \
    options:server_id=10.5.0.1 options:server_mac='"02:00:00:00:05:01"' options:lease_time=3600 \
    options:next_server=10.5.0.200 'options:bootfile_name="\\"none\\""')
"""


def test_libvirt_vm_gets_its_address_by_dhcp_and_answers_pings(machine):
    machine.join()
    machine.sh(WITHIN_A_CONTAINER + NETWORK)
    machine.follow("libvirt")
    machine.write("/root/vm1.xml", DOMAIN.format(interface=blocks("libvirt", "xml")[0]))
    machine.sh(f"{DHCP} virsh create vm1.xml")
    machine.until("ping -c 1 -W 1 10.5.0.10")
    machine.until("virsh domifstat vm1 vnet0 | grep 'rx_packets [1-9]'")
    machine.sh("virsh destroy vm1")
    assert machine.sh("ovs-vsctl list-ports br-int") == "host\n"
