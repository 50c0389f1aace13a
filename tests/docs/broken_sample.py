"""Writes the sample `broken-openstack`: `unshare -rn python -m tests.docs.broken_sample`.

It takes the recorded OpenStack, and makes the changes that Neutron and the hosts would make for three mistakes.
The network namespace keeps the recorded listeners away from this machine.
"""

import gzip
from pathlib import Path
from tempfile import TemporaryDirectory

from pyovn.samples import SAMPLES
from tests.docs.reader import on_own_machine

FILES = ("ovnnb_db.db", "ovnsb_db.db")
SCRIPT = """
export OVN_DBDIR=$PWD OVN_LOGDIR=$PWD
ovn-central --detach --pidfile --log-file
trap 'ovn-appctl -t ovn-central exit' EXIT
nb() { ovn-nbctl --bare --columns=_uuid find "$@"; }
sb() { ovn-sbctl --bare --columns=_uuid find "$@"; }
h1=$(sb Chassis hostname=h1.cloud.test)
h2=$(sb Chassis hostname=h2.cloud.test)

# app1 moves to h1, so that the fault of h2 does not hide its missing security group rule.
app1=3edf90c3-d329-4d7e-a7bb-229a8d0b3e85
ovn-nbctl --wait=sb set Logical_Switch_Port $app1 options:requested-chassis=h1.cloud.test \
    'external_ids:"neutron:host_id"=h1.cloud.test'
ovn-sbctl set Port_Binding $app1 chassis=$h1

# openstack subnet set --no-dhcp
for options in $(nb DHCP_Options cidr=10.0.2.0/24); do
    ovn-nbctl clear DHCP_Options $options options
    for port in $(nb Logical_Switch_Port dhcpv4_options=$options); do
        ovn-nbctl clear Logical_Switch_Port $port dhcpv4_options
    done
done

# The gateway has a typo in its bridge mapping.
ovn-sbctl set Chassis $h1 other_config:ovn-bridge-mappings=pubilc:br-ex

# h2 has lost the domain from its name, and releases its ports.
ovn-sbctl set Chassis $h2 hostname=h2
for port in $(sb Port_Binding chassis=$h2); do
    ovn-sbctl set Port_Binding $port chassis=[] up=false
done

# The hosts confirm the changes.
ovn-nbctl --wait=sb sync
for host in $(sb Chassis_Private); do
    ovn-sbctl set Chassis_Private $host nb_cfg=$(ovn-nbctl get NB_Global . nb_cfg) nb_cfg_timestamp=$(date +%s000)
done
ovn-nbctl wait-until NB_Global . hv_cfg=$(ovn-nbctl get NB_Global . nb_cfg)
ovsdb-client backup unix:$PWD/ovnnb_db.sock OVN_Northbound >broken-ovnnb_db.db
ovsdb-client backup unix:$PWD/ovnsb_db.sock OVN_Southbound >broken-ovnsb_db.db
"""


def main():
    target = SAMPLES["broken-openstack"]
    target.mkdir(exist_ok=True)
    with TemporaryDirectory() as name:
        work = Path(name)
        for file in FILES:
            recorded = SAMPLES["openstack"] / f"central-{file}.gz"
            (work / file).write_bytes(gzip.decompress(recorded.read_bytes()))
        done = on_own_machine(work, SCRIPT)
        assert done.returncode == 0, done.stderr
        for file in FILES:
            broken = (work / f"broken-{file}").read_bytes()
            (target / f"central-{file}.gz").write_bytes(gzip.compress(broken, mtime=0))


if __name__ == "__main__":
    main()
