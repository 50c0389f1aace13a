"""Finding and entering other network namespaces. Needs permission to create them."""

import os
import subprocess

import pytest

from pyovn.runtime.linux.namespaces import OWN, other_namespaces, within

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("own_namespace")]


def shell(script):
    return subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)


def test_namespace_can_be_entered_after_a_visiting_process_has_left_it():
    """Container runtimes enter a namespace for a moment.

    The visitor starts first, so that it precedes the owner in /proc.
    """
    with (
        shell("read pid; exec nsenter -t $pid -n sh -c 'echo; exec cat'") as visitor,
        shell("exec unshare -n sh -c 'echo; exec cat'") as owner,
    ):
        owner.stdout.readline()
        print(owner.pid, file=visitor.stdin)
        visitor.stdout.readline()
        wanted = os.stat(f"/proc/{owner.pid}/ns/net").st_ino
        entered = []
        for namespace in (
            path for path in other_namespaces() if os.path.exists(path) and os.stat(path).st_ino == wanted
        ):
            visitor.communicate()
            with within(namespace):
                entered.append(os.stat(OWN).st_ino)
        assert entered == [wanted]
