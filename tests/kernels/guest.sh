#!/bin/bash
# Run a command as root under one of Debian's kernels, in QEMU's software emulation and without a network.
#
#   guest.sh [-r FOLDER]... [-w FOLDER]... [-a ROOT] [-s] [-c] [-t SECONDS] KERNEL [COMMAND [ARG...]]
#
#   KERNEL     6.1 or 6.12 (Debian's newest of that series), or the file name of a linux-image .deb
#   COMMAND    without one, the kernel is only fetched and unpacked, the one step that needs a network
#   -r FOLDER  visible at the same path; what the guest writes there is lost. /usr always is.
#   -w FOLDER  visible at the same path, and writable
#   -a ROOT    emulate Arm64, with /usr and /etc of this Debian tree. KERNEL must be a file, and the tree must have busybox-static
#   -s         systemd is process 1
#   -c         the guest's clock counts instructions (1 ns each), so this machine's load causes no time-outs there
#   -t SECONDS the limit for the whole run (1800)
#
# Output and exit status are the command's; 125 means that the guest failed. PATH and PYTHON are passed on.
# GUEST_CACHE keeps unpacked kernels. GUEST_QEMU has further options for QEMU. GUEST_CONSOLE names a file for the kernel's log.
# GUEST_PROCESSORS is the number of processors (1). With -c, they take turns.
set -euo pipefail

cache=${GUEST_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/guest-kernel}
readable=() writable=() first=/job/main clock=() limit=1800
system= emulator=(qemu-system-x86_64 -cpu Nehalem,+rdrand) serial=ttyS0
while getopts r:w:a:sct: option; do
    case $option in
        r) [ "$OPTARG" = /usr ] || readable+=("$(realpath -s "$OPTARG")") ;;
        w) writable+=("$(realpath -s "$OPTARG")") ;;
        a) system=$(realpath "$OPTARG") emulator=(qemu-system-aarch64 -machine virt -cpu neoverse-n1) serial=ttyAMA0 ;;
        s) first="/lib/systemd/systemd --unit=job.service" ;;
        c) clock=(-icount shift=0) ;;
        t) limit=$OPTARG ;;
        *) exit 125 ;;
    esac
done
shift $((OPTIND - 1))
[ $# -ge 1 ] || { sed -n '2,17s/^# \?//p' "$0" >&2; exit 125; }
wanted=$1 kernel=$cache/$(basename "$1" .deb)
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

unpack() { # PACKAGE-OR-FILE FOLDER
    local file=$1
    [ -f "$file" ] || { (cd "$work" && apt-get -qq -o APT::Sandbox::User=root download "$1"); file=$(echo "$work/$1"_*.deb); }
    dpkg -x "$file" "$2"
}

prepare() { # The kernel, and the part of the initial RAM disk that all runs share.
    local package=$wanted release module number=10
    [ -f "$package" ] || package=$(apt-cache pkgnames "linux-image-$wanted." | grep -E '[0-9]-amd64-unsigned$' | sort -V | tail -n 1) ||
        { echo "apt knows no kernel $wanted" >&2; exit 125; }
    mkdir -p "$kernel/initrd/modules"
    unpack "$package" "$kernel"
    [ -n "$system" ] || unpack busybox-static "$work/busybox"
    cp "$(find "${system:-$work/busybox}" -type f -path '*/bin/busybox')" "$kernel/initrd/"
    [ -e "$kernel/lib" ] || ln -s usr/lib "$kernel/lib"
    release=$(ls "$kernel/lib/modules")
    depmod -b "$kernel" "$release"
    for module in $(modprobe -d "$kernel" -S "$release" -aD virtio_pci virtio_console 9pnet_virtio 9p overlay |
        awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
        number=$((number + 1))
        xz -dcf "$module" >"$kernel/initrd/modules/$number.ko"
    done
    touch "$kernel/ready"
}
[ -e "$kernel/ready" ] || prepare
[ $# -ge 1 ] || exit 0

# The guest's root is a tmpfs, with a small /etc of its own.
cp -a "$kernel/initrd" "$work/initrd"
root=$work/initrd/skeleton
mkdir -p "$root"/{boot,job,proc,sys,dev,run,tmp,root,var/{log,lib,tmp},etc/{pam.d,systemd/system}}
chmod 1777 "$root/tmp" "$root/var/tmp"
ln -s usr/{bin,sbin,lib,lib64} "$root/"
ln -s /run "$root/var/run"
for name in passwd group alternatives ld.so.cache protocols services iproute2 os-release; do
    [ ! -e "$system/etc/$name" ] || cp -a "$system/etc/$name" "$root/etc/"
done
echo "127.0.0.1 localhost guest" >"$root/etc/hosts"
: >"$root/etc/machine-id"
cp "$kernel/initrd/busybox" "$root/job/"
cp "$kernel"/boot/config-* "$root/boot/"
printf '[Unit]\nWants=multi-user.target\n[Service]\nExecStart=/job/main\n' >"$root/etc/systemd/system/job.service"
for unit in getty.target systemd-logind.service; do ln -s /dev/null "$root/etc/systemd/system/$unit"; done

shares=() mounts=
share() { # HOW FOLDER PLACE
    local tag=s${#shares[@]} options=security_model=none,multidevs=remap
    [ "$1" = writable ] || options+=,readonly=on
    shares+=(-virtfs "local,path=$2,mount_tag=$tag,$options")
    mounts+="$1 $tag ${3@Q}"$'\n'
}
share readable "$system/usr" /usr
for folder in "${readable[@]}"; do share readable "$folder" "$folder"; done
share readable "$kernel/lib/modules" /usr/lib/modules
for folder in "${writable[@]}"; do share writable "$folder" "$folder"; done

cat >"$work/initrd/init" <<END
#!/busybox sh
set -e
/busybox mkdir -p /bin /new
/busybox --install -s /bin
for module in /modules/*; do insmod \$module; done
mount -t tmpfs -o mode=755 root /new
cp -a /skeleton/. /new
nine="mount -t 9p -o trans=virtio,version=9p2000.L,msize=512000"
writable() { mkdir -p "/new\$2"; \$nine \$1 "/new\$2"; }
readable() {
    at=/new/job/\$1
    mkdir -p \$at/lower \$at/upper \$at/work "/new\$2"
    \$nine,ro,cache=loose \$1 \$at/lower
    mount -t overlay -o lowerdir=\$at/lower,upperdir=\$at/upper,workdir=\$at/work overlay "/new\$2"
}
$mounts
mount -t proc proc /new/proc
mount -t sysfs sys /new/sys
mount -t devtmpfs dev /new/dev
ln -s /proc/self/fd /new/dev/fd
ln -s fd/0 /new/dev/stdin; ln -s fd/1 /new/dev/stdout; ln -s fd/2 /new/dev/stderr
hostname guest
ip link set lo up
exec switch_root /new $first
END
cat >"$root/job/main" <<END
#!/bin/bash
export PATH=${PATH@Q} PYTHON=$(printf %q "${PYTHON:-python3}") HOME=/root
modprobe tun
cd ${PWD@Q} 2>/dev/null
${*@Q} </dev/null >\$(echo /dev/vport*p1) 2>&1
echo \$? >\$(echo /dev/vport*p2)
/job/busybox poweroff -f
END
chmod +x "$work/initrd/init" "$root/job/main"
(cd "$work/initrd" && find . | cpio --quiet -o -H newc -R 0:0) >"$work/initrd.cpio"

console=${GUEST_CONSOLE:-$work/console}
timeout --foreground "$limit" "${emulator[@]}" -accel tcg "${clock[@]}" -smp "${GUEST_PROCESSORS:-1}" -m 2560 \
    -nodefaults -nic none -display none -no-reboot -serial "file:$console" "${shares[@]}" \
    -device virtio-serial -chardev stdio,id=output,signal=off -device virtserialport,chardev=output,nr=1 \
    -chardev "file,id=status,path=$work/status" -device virtserialport,chardev=status,nr=2 \
    -kernel "$kernel"/boot/vmlinuz-* -initrd "$work/initrd.cpio" \
    -append "console=$serial loglevel=5 panic=-1 mitigations=off norandmaps nowatchdog no_timer_check cryptomgr.notests init_on_alloc=0" \
    ${GUEST_QEMU:-} <>"$(mkfifo "$work/input" && echo "$work/input")" || true
[ -s "$work/status" ] || { echo "the guest did not finish; its console:"; sed "/Kernel panic/q" "$console" | tail -n 20; exit 125; } >&2
exit "$(cat "$work/status")"
