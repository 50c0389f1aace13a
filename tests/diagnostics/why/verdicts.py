"""Changes a lab, and compares what its packets do with the verdicts of `pyovn why` and `pyovn check`."""

from __future__ import annotations

from pyovn.lab import Network

TENANTS = """
hosts: 2
switch:
  red: {subnet: 10.0.1.0/24}
  blue: {subnet: 10.0.2.0/24}
vm:
  a: {switch: red, host: node1, address: 10.0.1.2}
  b: {switch: blue, host: node2, address: 10.0.2.2}
  c: {switch: red, host: node2, address: 10.0.1.3}
router:
  r1: {switches: [red], outside: 172.16.0.10/24, gateway: node1}
  r2: {switches: [blue], outside: 172.16.0.11/24, gateway: node2}
"""
YES = 0
NO = 1
UNKNOWN = 2


def change(lab, commands):
    lab.must("node1", f"ovn-nbctl --wait=hv {commands}")


def verdicts(lab, source, address, port=80):
    """Whether a connection works, whether `pyovn why` answers yes, and whether a `must` line holds."""
    lines = (f"pyovn why {source} {address} tcp/{port}", f"echo must {source} {address} tcp/{port} | pyovn check -")
    connects = any(lab.sh(source, f"nc -z -w 3 {address} {port}").status == 0 for _ in range(2))
    return connects, *({0: True, 1: False}[lab.sh("node1", line).status] for line in lines)


def gate(lab, line, commands):
    """The outcome of `ovn-nbctl --check` with one expectation."""
    return lab.sh("node1", f"echo {line} | ovn-nbctl --check=- {commands}")


def works(net: Network, line: str) -> bool:
    """Whether a command succeeds."""
    host, _, command = line.partition("# ")
    return net.sh(host, command).status == 0


def statuses(lab, question, options=""):
    """The exit statuses of `pyovn why` and of a `must` line."""
    lines = f"pyovn why --no-preview {options} {question}", f"echo must {question} | pyovn check {options} -"
    return {lab.sh("node1", line).status for line in lines}
