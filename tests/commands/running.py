"""Runs the commands of `pyovn` in the test's process."""

import os
import sys

from pyovn.commands.call import Call, run_command
from pyovn.commands.host import Host
from pyovn.programs.pyovn import run
from pyovn.programs.this_host import ThisHost


def run_pyovn(command, words):
    """Run a command as the program does; returns the exit status."""
    return run([command, *words])


def run_with(command, words, env, *, out, err, connect=None, host=None):
    """Run a command on another host, by default one without any access. `connect` replaces that host's method."""
    host = host or Host()
    if connect:
        host.connect = connect
    return run_command(command, words, env, out=out, err=err, host=host)


def run_on_system(command, words, system, out):
    """Run a command that examines a `System`."""
    host = Host()
    host.system = lambda timeout_s: system
    return run_with(command, words, {}, out=out, err=out, host=host)


def call_of(command, *words):
    return Call(command, words, os.environ, out=sys.stdout, err=sys.stderr, host=ThisHost())
