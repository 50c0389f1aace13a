#!/bin/bash
# Compare the connection tracking of our two datapaths with that of the openvswitch module. Run it by run.sh.
set -eu
# The test skips itself too, but an emulated machine takes long to get that far.
if ! printf '%s\n' 6.12 "$(uname -r)" | sort -CV; then
    echo "oracle.sh is skipped: kernels before 6.12 have other time-outs after a reset"
    exit 0
fi
modprobe -qa openvswitch veth nf_conntrack_netlink nfnetlink_cttimeout cls_bpf sch_ingress
# Few seeds by default, because each takes seconds in an emulator.
export PYOVN_CONNTRACK_SEEDS=${PYOVN_CONNTRACK_SEEDS:-0:20} PYTEST_DISABLE_PLUGIN_AUTOLOAD=1
exec "$PYTHON" -m pytest -q -rs -o cache_dir="$(mktemp -d)" tests/integration/test_conntrack_oracle.py -k module
