# Sourced at the top of the checkout: puts Debian's Open vSwitch, which `make system` has unpacked, before the system's programs.
export DEBIAN=$PWD/.venv/debian
export OVS_BINDIR=$DEBIAN/usr/bin OVS_SBINDIR=$DEBIAN/usr/sbin OVS_PKGDATADIR=$DEBIAN/usr/share/openvswitch
export PATH=$OVS_SBINDIR:$OVS_BINDIR:/usr/sbin:/usr/bin:/sbin:/bin
