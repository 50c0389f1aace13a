#!/bin/bash
# The tests in counters/, which check that the kernel forwards, and not the slow path. Arguments go to pytest. Run it by run.sh.
set -eu
modprobe -qa openvswitch veth geneve vxlan ip_gre nf_conntrack_netlink cls_bpf cls_flower act_mirred act_gact sch_ingress nf_tables
uname -r
export PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
exec "$PYTHON" -m pytest -vvv -rs --tb=short -p no:cacheprovider --confcutdir=tests/kernels tests/kernels/counters "$@"
