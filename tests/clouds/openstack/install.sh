#!/bin/sh
# Installs Neutron and Octavia's provider from PyPI into .venv/openstack, and unpacks Debian's MariaDB and haproxy into .venv/debian.
set -eu
cd "$(dirname "$0")/../../.."
requirements=tests/clouds/openstack/requirements.txt
sh tests/integration/system.sh --unpack mariadb-server-core mariadb-server mariadb-client-core mariadb-client haproxy
# Neutron's agent needs it for the namespaces of the metadata service.
sh tests/integration/system.sh iptables
cmp -s $requirements .venv/openstack/requirements.txt && exit
# OpenStack runs on the distribution's Python, as it does in a cloud.
/usr/bin/python3 -m venv --clear --without-pip .venv/openstack
.venv/bin/python -m pip --python .venv/openstack/bin/python install -q --disable-pip-version-check -r $requirements
cp $requirements .venv/openstack
