"""An OpenFlow session that this end closes is reopened, although no `Closed` event follows a local close."""

import pytest

from pyovn.core.machine import NEVER, Close, Open, Opened
from pyovn.openflow.connection import HELLO_S, Connection

REMOTE = "unix:br-int.mgmt"
FAULTS = {
    "no Hello": b"",
    "no common version": bytes.fromhex("0100000800000001"),
    "a length shorter than the header": bytes.fromhex("0600000400000001"),
}


@pytest.mark.parametrize("greeting", FAULTS.values(), ids=FAULTS)
def test_session_reconnects_after_a_failed_handshake_even_without_inactivity_probes(greeting):
    session = Connection.dialling(REMOTE, probe_interval_s=0.0, versions=(6,))
    session.tick(0.0)
    assert session.take() == [Open(REMOTE)]
    session.receive(None, Opened(REMOTE), 0.0)
    session.receive(None, greeting, 0.0)
    session.tick(HELLO_S)
    if session.due() < NEVER:
        session.tick(session.due())
    assert [type(effect) for effect in session.take() if not isinstance(effect, bytes)][:2] == [Close, Open]
