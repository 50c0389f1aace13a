#!/bin/sh
# Provide the Debian or Ubuntu packages that the integration tests use. No package is removed, and no service is started.
#
#   system.sh PACKAGE...            install those that are missing; needs root
#   system.sh --unpack PACKAGE...   unpack them into .venv/debian, and install only the libraries that they need
#
# Packages that conflict with pyovn's or bring a service are unpacked. PYOVN_NO_APT=1 leaves the system as it is.
# The exit status is always 0: a test whose package is missing is skipped, with the reason.
unpacked=$(cd "$(dirname "$0")/../.." && pwd)/.venv/debian
policy=/usr/sbin/policy-rc.d
skipped="their tests will be skipped"

may_use_apt() { [ "$PYOVN_NO_APT" != 1 ] && command -v apt-get >/dev/null; }
update() { [ -n "$updated" ] || [ "$(id -u)" != 0 ] || apt-get update -q >/dev/null; updated=1; }

apt_install() (
    # Packages ask policy-rc.d before they start a service. This one refuses only for this installation, so it is harmless if it is left behind.
    if [ ! -e $policy ]; then
        trap 'rm -f $policy' EXIT
        # shellcheck disable=SC2016  # expanded by the policy
        printf '#!/bin/sh\n[ -z "$PYOVN_NO_SERVICES" ] || exit 101\n' >$policy && chmod +x $policy
    fi
    PYOVN_NO_SERVICES=1 NEEDRESTART_SUSPEND=1 DEBIAN_FRONTEND=noninteractive \
        apt-get install -q -y --no-remove --no-upgrade --no-install-recommends "$@" >/dev/null
)

install_missing() {
    missing=
    for package; do
        dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'ok installed' || missing="$missing $package"
    done
    [ -n "$missing" ] || return 0
    echo "system packages for the integration tests that are not installed:$missing"
    may_use_apt && [ "$(id -u)" = 0 ] || { echo "the system is left as it is; $skipped"; return 1; }
    update
    # shellcheck disable=SC2086  # a list of names
    apt_install $missing || { echo "apt-get could not install them; $skipped"; return 1; }
}

unpack() { # PACKAGE
    [ ! -e "$unpacked/.$1" ] || return 0
    may_use_apt || { echo "$1 is not unpacked; its tests will be skipped"; return 1; }
    update
    file=$(cd "$downloads" && apt-get -qq -o APT::Sandbox::User="$(id -un)" download "$1" && ls "$downloads/$1"_*.deb 2>/dev/null) ||
        { echo "apt-get could not download $1; its tests will be skipped"; return 1; }
    # shellcheck disable=SC2046  # a list of names
    install_missing $(dpkg-deb --field "$file" Depends | tr , '\n' | awk '$1 ~ /^lib/ { print $1 }') &&
        mkdir -p "$unpacked" && dpkg-deb --extract "$file" "$unpacked" && touch "$unpacked/.$1" || return 1
    # When it is installed, update-alternatives makes this link.
    [ "$1" != openvswitch-switch ] ||
        { mkdir -p "$unpacked/usr/sbin" && ln -sf ../lib/openvswitch-switch/ovs-vswitchd "$unpacked/usr/sbin/"; }
}

if [ "$1" = --unpack ]; then
    shift
    downloads=$(mktemp -d)
    trap 'rm -rf "$downloads"' EXIT
    for name; do unpack "$name"; done
else
    install_missing "$@"
fi
exit 0
