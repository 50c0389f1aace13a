#!/bin/sh
# enter.sh COMMAND...: runs a command without a route out, and with its own /run and /var/log. All its processes end with it.
modprobe -qa openvswitch veth bridge geneve vxlan vrf dummy tun 2>/dev/null
exec unshare --net --mount --uts --pid --fork --mount-proc --kill-child bash -c '
    mount -t tmpfs none /run && mount -t tmpfs none /var/log && mount -t sysfs none /sys || exit
    # The shell stays, because the first process of a namespace has to reap the daemons that detach.
    PYOVN_ISOLATED=1 "$@"
    exit $?' - "$@"
