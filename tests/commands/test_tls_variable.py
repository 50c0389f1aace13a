"""Tests how the subcommands of `pyovn` find their TLS files, and how they treat a TLS connection that ends."""

import ssl
from io import StringIO
from unittest.mock import Mock

import pytest

from pyovn.cli.client import Target, Unreachable
from pyovn.command_io import ctl_client
from pyovn.command_io.blocking import BlockingClient
from pyovn.command_io.ctl import connect
from tests.commands.running import run_with

QUESTION = ["--no-hosts", "--nb=ssl:127.0.0.1:1", "vm1", "vm2"]


@pytest.mark.parametrize(
    "variable",
    [
        "-p /k -c /c -C /a",
        "-p/k -c/c --no-leader-only -C/a",
        "--db=x --private-key /k --certificate=/c --ca-cert=/a -vinfo",
    ],
)
def test_why_takes_the_tls_files_of_ovn_nbctl_unless_it_is_given_others(variable):
    refuse = Mock(side_effect=Unreachable("", ""))
    run_with(
        "why",
        [*QUESTION, "-C", "/other"],
        {"OVN_NBCTL_OPTIONS": variable},
        out=StringIO(),
        err=StringIO(),
        connect=refuse,
    )
    assert refuse.call_args.args[0].tls == {"private-key": "/k", "certificate": "/c", "ca-cert": "/other"}


def test_why_says_which_tls_file_is_missing():
    err = StringIO()
    assert run_with("why", [*QUESTION, "-p", "/k", "-c", "/c"], {}, out=StringIO(), err=err, connect=connect) == 2
    assert err.getvalue().endswith("(Protocol not available); CA certificate must be configured to use SSL\n")


def test_connection_that_ends_during_the_first_request_is_retried(monkeypatch):
    ended = Mock(**{"sendall.side_effect": ssl.SSLEOFError(8, "EOF"), "recv.return_value": b""})
    working = Mock(**{"call.return_value": [{"rows": []}]})
    monkeypatch.setattr(
        ctl_client, "connect", Mock(side_effect=[BlockingClient(ended), BlockingClient(ended), working])
    )
    with pytest.raises(Unreachable, match="End of file"):
        ctl_client.reach(Target("unix:db", "OVN_Northbound", must_be_current=True))
    ctl_client.reach(Target("unix:db", "OVN_Northbound", must_be_current=True, retry=True))
    working.call.assert_called_once()
