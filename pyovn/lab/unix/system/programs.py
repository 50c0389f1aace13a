"""A host's shell with the programs that need no network."""

from __future__ import annotations

from collections.abc import Callable

from pyovn.lab.unix.shell import Outcome, Shell
from pyovn.lab.unix.shell.job_control import interval_s
from pyovn.lab.unix.system.absent import absent_programs
from pyovn.lab.unix.system.file_tools import file_programs
from pyovn.lab.unix.system.host import host_information
from pyovn.lab.unix.system.systemd import Systemd
from pyovn.lab.unix.text.programs import text_tools


def host_shell(name: str, wait: Callable[[float], None], now: Callable[[], float]) -> Shell:
    """The shell of a host. `wait` advances time by some seconds, and `now` returns the current time."""

    def sleep(words: list[str], namespace: str, stdin: str) -> Outcome:
        if "infinity" in words:
            return Outcome(err="sleep: stopped: it would never end\n", status=1)
        try:
            seconds = sum(map(interval_s, words or [""]))
        except ValueError as error:
            return Outcome(err=f"sleep: {error}\n", status=1)
        wait(min(seconds, shell.jobs.limit_s or seconds))
        return Outcome()

    shell = Shell(now)
    shell.variables["HOSTNAME"] = name
    shell.files.texts |= {
        "/etc/hostname": f"{name}\n",
        "/etc/hosts": "127.0.0.1 localhost\n",
        "/etc/resolv.conf": "",
        "/etc/sysctl.conf": "",
        "/etc/os-release": 'NAME="pyovn lab"\nID=pyovn\n',
    }
    shell.programs |= {
        **absent_programs(),
        **host_information(name, shell, now),
        **file_programs(shell.files),
        **text_tools(shell.files),
        **Systemd(shell).programs(),
        "sleep": sleep,
    }
    return shell
