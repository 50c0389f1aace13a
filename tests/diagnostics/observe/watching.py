"""Runs `pyovn observe` in a lab while something happens."""

import re


def seen(net, act, words="", host="node1"):
    """The lines, without timestamps, that `pyovn observe WORDS` prints while `act` runs.

    `act` is a function, or a command for vm1.
    """
    net.sync()
    net.must(host, f"pyovn observe {words} &")
    act() if callable(act) else net.sh("vm1", act)
    net.wait(2)
    return [
        re.sub(r"^\d\d:\d\d:\d\d  ", "", line)
        for line in net.must(host, "fg").splitlines()
        if not line.startswith("pyovn observe")
    ]
