#!/bin/bash
# Build the bundle and the single file on Debian 12 for Arm64, and run them under its kernel: `make test-arm64`.
#
# The build runs in QEMU's user mode, without the compiled modules. Only the test runs in a whole emulated machine, with one processor.
set -euo pipefail
cd "$(dirname "$0")/../.."
skip() { echo "test-arm64 is skipped: $1"; exit 0; }
[ "$(id -u)" = 0 ] || skip "it needs root"
for program in debootstrap micromamba qemu-aarch64-static qemu-system-aarch64; do
    command -v $program >/dev/null || skip "it needs $program"
done
unshare --map-root-user --mount mount -t binfmt_misc none /proc/sys/fs/binfmt_misc ||
    skip "it needs Linux 6.7 or later, to register the emulator in a namespace"

root=${XDG_CACHE_HOME:-$HOME/.cache}/pyovn-arm64
packages=$root/var/cache/apt/archives
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The packages are only unpacked, because their scripts would take minutes in the emulator.
if [ ! -e "$root/ready" ]; then
    rm -rf "$root"
    debootstrap --arch=arm64 --foreign --variant=minbase \
        --include=make,binutils,iproute2,iputils-ping,kmod,busybox-static,linux-image-arm64 bookworm "$root" >/dev/null
    # In a container, debootstrap makes this a link.
    [ ! -L "$root/proc" ] || { rm "$root/proc"; mkdir "$root/proc"; }
    for package in "$packages"/*.deb; do
        case $package in
            */linux-image-*) ;;
            *) dpkg-deb --fsys-tarfile "$package" | tar -C "$root" --keep-directory-symlink -xf - ;;
        esac
    done
    micromamba create --quiet --yes --platform linux-aarch64 --prefix "$root/opt/micromamba" --override-channels --channel conda-forge micromamba
    touch "$root/ready"
fi

mkdir -p "$work/source" "$root/source" "$root/etc/ssl/certs"
git ls-files -z | xargs -0 cp --parents -P -t "$work/source"
# The manual is the same for each architecture, so it is not built in the emulator.
make docs
cp --parents -r build/site "$work/source"
cp -L /etc/resolv.conf /etc/hosts "$root/etc/"
cp -L /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/"
# shellcheck disable=SC2016  # expanded by the inner shell
unshare --map-root-user --mount sh -ec '
    mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
    cat /usr/lib/binfmt.d/qemu-aarch64.conf >/proc/sys/fs/binfmt_misc/register
    mount --rbind /proc "$1/proc"
    mount --rbind /dev "$1/dev"
    mount --bind "$2" "$1/source"
    inside="/usr/bin/env HOME=/root PATH=/usr/bin:/opt/micromamba/bin PYOVN_COMPILED=0"
    [ -x "$1/opt/python$3/bin/python$3" ] ||
        chroot "$1" $inside micromamba create --quiet --yes --prefix "/opt/python$3" --override-channels --channel conda-forge "python=$3" pip
    chroot "$1" $inside make -C /source --old-file=docs bundle tools-file PYTHON="/opt/python$3/bin/python$3"
' - "$root" "$work/source" "$(cat .python-version)"

mkdir "$work/files"
tar -C "$work/files" -xf "$work"/source/dist/pyovn-bundle-*-aarch64.tar.gz
cp "$work"/source/dist/pyovn-tools-*-aarch64.pyz "$work/files/tools.pyz"
cp tests/kernels/arm64_guest.sh "$work/files"
PATH=/usr/sbin:/usr/bin tests/kernels/guest.sh -a "$root" -r "$work/files" -c "$(echo "$packages"/linux-image-[0-9]*.deb)" \
    bash "$work/files/arm64_guest.sh"
