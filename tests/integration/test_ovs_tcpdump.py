"""ovs-tcpdump on a running switch: it shows a port's packets and leaves nothing behind."""

import os
import signal
import subprocess
from contextlib import contextmanager, suppress

import pytest

from tests.integration.needs import need
from tests.integration.veths import veths as veths
from tests.vswitch.namespace_hosts import our
from tests.waiting import PATIENCE_S

pytestmark = [pytest.mark.integration, pytest.mark.long]


@contextmanager
def dumping(veths, *words):
    """Run ovs-tcpdump during the block. Yields the process and either its "listening" line or its error message."""
    need("tcpdump")
    command = [
        "ip",
        "netns",
        "exec",
        f"{veths.name}-a",
        *our("ovs_tcpdump"),
        "--db-sock",
        f"unix:{veths.folder}/a/db.sock",
        "-nl",
        *words,
    ]
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True
    ) as program:
        try:
            yield program, next(line for line in program.stderr if line.startswith(("listening", "ovs-tcpdump")))
        finally:
            with suppress(ProcessLookupError):
                os.killpg(program.pid, signal.SIGKILL)


def test_packets_of_a_port_are_shown_also_after_a_run_was_killed(veths):
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    with dumping(veths, "-i", "g1"), dumping(veths, "-i", "g1") as (_, refusal):
        assert "g1 already has the mirror m_g1" in refusal
    with dumping(veths, "-i", "g1", "--filter", "icmp") as (program, first):
        assert first.startswith("listening on mig1")
        veths.run("ping", "-c1", "-W120", "10.0.0.2", host="g1")
        assert "10.0.0.1 > 10.0.0.2: ICMP echo request" in program.stdout.readline()
        assert "10.0.0.2 > 10.0.0.1: ICMP echo reply" in program.stdout.readline()
        program.terminate()
        assert program.wait(PATIENCE_S) == 0
    with dumping(veths, "-i", "g9") as (program, refusal):
        assert (program.wait(PATIENCE_S), refusal) == (1, "ovs-tcpdump: no port named g9\n")
    assert veths.vsctl("a", "list", "Mirror", "--", "list-ports", "br0").split() == ["g1", "g2"]
    assert "mig1" not in veths.run("ip", "link", host="a")
