#!/bin/sh
# Unpacks Debian's FRR into .venv/debian, and installs QEMU for a kernel with VRFs.
cd "$(dirname "$0")/../../.." || exit
sh tests/integration/system.sh --unpack frr
sh tests/integration/system.sh qemu-system-x86 cpio kmod xz-utils
