#!/bin/bash
# Run module.sh on the openvswitch module: on this machine's if it has one, else in a guest with each of the named kernels.
set -eu
cd "$(dirname "$0")/../.."
export PYTHON=$PWD/.venv/bin/python
skip() { echo "the tests on the openvswitch module are skipped: $1"; exit 0; }
[ -x /usr/sbin/ovs-vswitchd ] || skip "they need Debian's openvswitch-switch"
if [ "$(id -u)" = 0 ] && modprobe -q openvswitch 2>/dev/null; then
    exec unshare --net --mount --pid --fork --mount-proc bash -c 'mount -t tmpfs run /run && exec bash tests/kernels/module.sh'
fi
command -v qemu-system-x86_64 >/dev/null || skip "they need the module or QEMU"
"$PYTHON" -m compileall -q pyovn
logs=$(mktemp -d) status=0 guests=()
trap 'rm -rf "$logs"' EXIT
for kernel; do
    tests/kernels/guest.sh "$kernel" || { echo "kernel $kernel is skipped: apt does not have it"; continue; }
    tests/kernels/guest.sh -c -t 1500 -r "$("$PYTHON" -c 'import sys; print(sys.base_prefix)')" -r "$PWD" "$kernel" \
        bash tests/kernels/module.sh >"$logs/$kernel" 2>&1 &
    guests+=($!)
done
for guest in "${guests[@]}"; do wait "$guest" || status=1; done
[ ${#guests[@]} = 0 ] || tail -n 200 "$logs"/*
exit $status
