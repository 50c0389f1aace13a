#!/bin/sh
# Unpacks Debian's LXD into .venv/debian, with BusyBox for its containers.
cd "$(dirname "$0")/../../.." || exit
sh tests/integration/system.sh --unpack lxd lxd-client busybox-static
sh tests/integration/system.sh attr rsync squashfs-tools xz-utils nftables
