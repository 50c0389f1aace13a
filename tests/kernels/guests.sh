#!/bin/bash
# The tests in tests/guests, with the kernel module. Arguments go to pytest. Run it by run.sh.
set -eu
modprobe -qa openvswitch tun veth geneve vxlan ip_gre nf_conntrack_netlink cls_bpf sch_ingress nf_tables cls_u32 cls_matchall act_gact act_police
uname -r
export PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
exec "$PYTHON" -m pytest -q -rsx --tb=short -p no:cacheprovider --confcutdir=tests/guests tests/guests "$@"
