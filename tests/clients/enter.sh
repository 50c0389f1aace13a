#!/bin/sh
# Become a command in another root: an overlay of the LOWER folders, whose changes go to FOLDER/upper. It is for the first process
# of new mount and PID namespaces. The kernel's settings are read-only, but for those of the network namespace.
#
#   enter.sh LOWER[:LOWER...] FOLDER COMMAND [ARG...]
set -eu
[ $$ = 1 ] || { echo "enter.sh: not in namespaces of its own" >&2; exit 1; }
lower=$1 folder=$2
shift 2
mkdir -p "$folder/upper" "$folder/work" "$folder/root"
mount -t overlay -o "lowerdir=$lower,upperdir=$folder/upper,workdir=$folder/work" overlay "$folder/root"
cd "$folder/root"

mount -t proc proc proc
mount --bind proc/sys/net proc/sys/net
mount --rbind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
[ ! -e proc/sysrq-trigger ] || mount --bind -o ro proc/sysrq-trigger proc/sysrq-trigger
mount -t sysfs sysfs sys
mount --bind sys/devices/virtual/net sys/devices/virtual/net
mount -o remount,bind,ro sys

mount -t tmpfs -o mode=755 dev dev
mkdir dev/net dev/pts dev/shm
for device in null zero full random urandom tty net/tun; do
    cp -a /dev/$device dev/$device
done
mount -t devpts -o newinstance,ptmxmode=666,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
mount -t tmpfs -o mode=755 run run

pivot_root . mnt
umount -l /mnt
exec "$@"
