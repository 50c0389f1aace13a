#!/bin/bash
# Compare the connection tracking of our two datapaths with that of the openvswitch module. Run it by run.sh.
set -eu
modprobe -qa openvswitch veth nf_conntrack_netlink nfnetlink_cttimeout cls_bpf sch_ingress
export PYOVN_CONNTRACK_SEEDS=${PYOVN_CONNTRACK_SEEDS:-0:100}
exec "$PYTHON" -m pytest -q -rs -p no:cacheprovider tests/integration/test_conntrack_oracle.py -k module
