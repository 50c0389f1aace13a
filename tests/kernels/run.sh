#!/bin/bash
# Run a command in the checkout, with Linux's openvswitch module.
#
#   run.sh KERNEL COMMAND [ARG...]
#
# On a machine that has the module, it runs there, in namespaces of its own. On others, it runs under Debian's KERNEL: see guest.sh.
set -eu
cd "$(dirname "$0")/../.."
export PYTHON=$PWD/.venv/bin/python
kernel=$1
shift
skip() { echo "$* is skipped: $reason"; exit 0; }
[ -x .venv/debian/usr/sbin/ovs-vswitchd ] || reason="it needs Debian's openvswitch-switch, which 'make system' unpacks" skip "$@"
if [ "$(id -u)" = 0 ] && modprobe -q openvswitch 2>/dev/null; then
    exec unshare --net --mount --pid --fork --mount-proc bash -c 'mount -t tmpfs run /run && exec "$@"' - "$@"
fi
command -v qemu-system-x86_64 >/dev/null || reason="it needs the module or QEMU" skip "$@"
tests/kernels/guest.sh "$kernel" || reason="apt does not have the kernel $kernel" skip "$@"
"$PYTHON" -m compileall -q pyovn
mkdir -p build/clouds
shared=(-w "$PWD/build/clouds" -r "$("$PYTHON" -c 'import sys; print(sys.base_prefix)')" -r "$PWD")
[ -z "${PYOVN_REFERENCE:-}" ] || shared+=(-r "$PYOVN_REFERENCE")
settings=()
for name in "${!PYOVN_@}"; do settings+=("$name=${!name}"); done
exec tests/kernels/guest.sh -c -t 3000 "${shared[@]}" "$kernel" env "${settings[@]}" "$@"
