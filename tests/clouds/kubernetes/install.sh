#!/bin/sh
# Installs Kubernetes and etcd from conda-forge into .venv/kubernetes, and adds the programs of ovn-kubernetes from the directory $OVNKUBE.
set -eu
cd "$(dirname "$0")/../../.."
[ -n "${OVNKUBE:-}" ] && command -v micromamba >/dev/null || exit 0
sh tests/integration/system.sh nftables iptables
[ -x .venv/kubernetes/bin/kubectl ] ||
    micromamba create -q -y -p "$PWD/.venv/kubernetes" --override-channels -c conda-forge kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16
for program in ovnkube ovn-k8s-cni-overlay ovn-kube-util; do cp -f "$OVNKUBE/$program" .venv/kubernetes/bin/; done
