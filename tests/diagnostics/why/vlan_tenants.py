"""A router with a tunneled switch and a VLAN switch."""

from tests.diagnostics.why.verdicts import change

TUNNELED_AND_VLAN = """
hosts: 3
switch:
  web: {subnet: 10.0.1.0/24}
  db: {subnet: 10.0.2.0/24}
vm:
  w1: {switch: web, host: node1, address: 10.0.1.2}
  w2: {switch: web, host: node2, address: 10.0.1.3}
  w3: {switch: web, host: node3, address: 10.0.1.4}
  d1: {switch: db, host: node1, address: 10.0.2.2}
  d2: {switch: db, host: node2, address: 10.0.2.3}
router:
  r1: {switches: [web, db], outside: 172.16.0.10/24, gateway: node1}
"""


def set_chassis_macs(lab):
    """Give each host its own MAC address, and wait until the physical network has forgotten the router's."""
    for number, host in enumerate(lab.nodes):
        lab.must(host, f"ovs-vsctl set open . external_ids:ovn-chassis-mac-mappings=outside:1e:00:00:00:00:0{number}")
    lab.wait(400)


def add_external_port(lab):
    set_chassis_macs(lab)
    change(
        lab,
        "ha-chassis-group-add g -- ha-chassis-group-add-chassis g node1 1 "
        "-- lr-nat-add r1 dnat_and_snat 172.16.0.88 10.0.2.88",
    )
    change(lab, "lsp-add db xp -- lsp-set-type xp external -- lsp-set-addresses xp '02:00:00:00:00:88 10.0.2.88'")
    change(lab, "--id=@g get HA_Chassis_Group g -- set Logical_Switch_Port xp ha_chassis_group=@g")
