"""The monitor process of `--monitor` while it waits. It is a new interpreter with few modules, because a fork of the
daemon would keep its own copy of every page that the daemon changes.

If the daemon ends in an unusual way, the monitor executes the daemon's command line again. `daemonize.start` then finds
the variable `VARIABLE`, logs the cause, and restarts the daemon if it has crashed.
"""

import os
import sys

from pyovn.runtime.process.title import set_title

VARIABLE = "PYOVN_MONITOR"
"""The environment variable with the daemon's process id, its wait status, and the state that was passed to
`replace_process`.
"""
_PROGRAM = (
    "import sys; sys.path.append(sys.argv[1]); from pyovn.runtime.process.monitor import watch; watch(*sys.argv[2:])"
)
_SIGTERM = 15


def replace_process(name: str, pid: int, state: str) -> None:
    """Turn this process into the monitor of its child `pid`. Does not return."""
    packages = os.path.abspath(__file__).rsplit(os.sep, 4)[0]
    arguments = name, str(pid), state, *sys.orig_argv[1:]
    try:
        os.execv(sys.executable, [sys.executable, "-I", "-S", "-c", _PROGRAM, packages, *arguments])
    except OSError:
        watch(*arguments)


def watch(name: str, pid: str, state: str, *command: str) -> None:
    """Wait for the daemon. `command` has the arguments with which the interpreter has started it. Does not return."""
    set_title(f"{name}: monitoring pid {pid}", command="monitor")
    _, status = os.waitpid(int(pid), 0)
    if os.waitstatus_to_exitcode(status) in (0, -_SIGTERM):
        os._exit(1 if status else 0)
    os.execve(sys.executable, [sys.executable, *command], {**os.environ, VARIABLE: f"{pid} {status} {state}"})
