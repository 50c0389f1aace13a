"""Finds the databases of an OVN that Kolla-Ansible, MicroOVN or ovn-kubernetes has installed on this machine."""

from __future__ import annotations

import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

_MICROOVN = "/var/snap/microovn/common"
_USUAL = "/var/run/ovn"
_RUN_DIRECTORIES = (_USUAL, "/var/run/openvswitch", "/var/run/ovn-ic", f"{_MICROOVN}/run/ovn")
"""Those of the distributions and Kolla-Ansible, of ovn-kubernetes, of OpenShift, and of MicroOVN."""
_REMOTES = {
    "/etc/kolla/neutron-server/ml2_conf.ini": ("ovn_nb_connection", "ovn_sb_connection"),
    f"{_MICROOVN}/data/env/ovn.env": ("OVN_NB_CONNECT", "OVN_SB_CONNECT"),
    f"{_MICROOVN}/data/ovn.env": ("OVN_NB_CONNECT", "OVN_SB_CONNECT"),
}
"""The files and keys that name all members of a cluster. The local socket may be that of a follower."""


def installed_settings(env: Mapping[str, str], root: str = "") -> dict[str, str]:
    """The environment variables to add for the installation under `root`.

    There are none if the user has chosen the databases.
    """
    if any(env.get(name) for name in ("OVN_RUNDIR", "OVN_NB_DB", "OVN_SB_DB")):
        return {}
    settings = {}
    for directory in _RUN_DIRECTORIES:
        if any(
            os.path.exists(f"{root}{directory}/{name}")
            for name in ("ovnnb_db.sock", "ovnsb_db.sock", "ovn-controller.pid")
        ):
            if directory != _USUAL:
                settings["OVN_RUNDIR"] = root + directory
            break
    for path, (northbound, southbound) in _REMOTES.items():
        values = _assignments(root + path)
        if values.get(northbound) and values.get(southbound):
            settings |= {"OVN_NB_DB": values[northbound], "OVN_SB_DB": values[southbound]}
            break
    snap = root + _MICROOVN
    if os.path.exists(f"{snap}/run/switch/db.sock"):
        settings["OVS_RUNDIR"] = f"{snap}/run/switch"
    if os.access(key := f"{snap}/data/pki/client-privkey.pem", os.R_OK):
        settings["OVN_NBCTL_OPTIONS"] = f"-p {key} -c {snap}/data/pki/client-cert.pem -C {snap}/data/pki/cacert.pem"
    return {name: value for name, value in settings.items() if name not in env}


def _assignments(path: str) -> dict[str, str]:
    """The lines `KEY = VALUE` of a file; empty if it cannot be read."""
    try:
        with open(path, errors="replace") as file:
            lines = [line.partition("=") for line in file]
    except OSError:
        return {}
    return {key.strip(): value.strip().strip('"') for key, _, value in lines}
