"""Runs zebra and bgpd on a machine, from the unpacked package."""

import json

from tests.integration.needs import DEBIAN
from tests.waiting import eventually

_PROGRAMS = DEBIAN / "lib/frr"
# FRR needs its group and its PAM file, which only an installation would put into /etc. Each command has a mount
# namespace of its own.
_PREPARE = f"""
    export LD_LIBRARY_PATH=$(echo {DEBIAN}/lib/*/frr)
    mount --bind etc/group /etc/group; mount --bind etc/pam.d /etc/pam.d; mount -t tmpfs none /var/tmp
"""


def is_installed():
    return (_PROGRAMS / "bgpd").exists()


class Frr:
    """FRR with one BGP instance, which `configure` fills."""

    def __init__(self, machine):
        self._machine = machine
        (machine.directory / "etc/group").write_text("root:x:0:\nfrrvty:x:999:root\n")
        (machine.directory / "etc/pam.d").mkdir()
        (machine.directory / "etc/pam.d/frr").write_text(
            "auth required pam_rootok.so\naccount required pam_rootok.so\n"
        )
        for name in ("zebra.conf", "bgpd.conf", "vtysh.conf"):
            (machine.directory / "etc" / name).touch()
        for daemon in ("zebra", "bgpd"):
            files = f"-f $PWD/etc/{daemon}.conf -i $PWD/run/{daemon}.pid -z $PWD/run/zserv.api --vty_socket $PWD/run"
            machine.start(daemon, f"{_PREPARE} exec {_PROGRAMS}/{daemon} -u root -g root -P 0 --log stdout {files}")
            eventually((machine.directory / "run" / f"{daemon}.vty").exists)

    def _vtysh(self, *commands):
        words = " ".join(f"-c '{command}'" for command in commands)
        return self._machine.sh(f"{_PREPARE} {DEBIAN}/bin/vtysh --vty_socket $PWD/run --config_dir $PWD/etc {words}")

    def configure(self, text):
        self._vtysh("configure", *(line.strip() for line in text.strip().splitlines()))

    def show(self, what):
        return json.loads(self._vtysh(f"show {what} json"))
