"""Tests `pyovn observe` while a daemon hangs."""

from unittest.mock import Mock

import pytest

from pyovn.cli.client import CommandError
from pyovn.command_io import local_daemons


def test_hung_ovn_controller_delays_only_one_poll_of_pyovn_observe(monkeypatch):
    client = Mock()
    client.answer.side_effect = client.call.side_effect = TimeoutError("timed out")
    monkeypatch.setattr(local_daemons, "socket_of", Mock())
    monkeypatch.setattr(local_daemons, "connect", Mock(return_value=client))
    ask = local_daemons.LocalDaemons().ask
    for _ in range(3):
        with pytest.raises(CommandError, match="does not answer"):
            ask("ovn-controller", ["pyovn/observe"])
    assert sum(local_daemons.PATIENCE_S in call.args for call in client.mock_calls) == 1
    client.answer.side_effect = ["late reply", "new reply"]
    assert ask("ovn-controller", ["pyovn/observe"]) == "new reply"
    assert client.close.call_count == 2
