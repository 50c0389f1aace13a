"""A tunnel whose BFD session is down because a gateway is on standby is not a fault."""

import pytest

from pyovn.diagnostics.tools.doctor.tunnels import _gateway_on_standby
from pyovn.schemas import vswitch

ON_PURPOSE = "Administratively Down"


@pytest.mark.parametrize(
    ("status", "gateway"),
    [
        ({"state": "down", "diagnostic": ON_PURPOSE, "forwarding": "true"}, "this gateway"),
        ({"state": "down", "diagnostic": ON_PURPOSE, "forwarding": "false"}, ""),
        ({"state": "init", "remote_diagnostic": ON_PURPOSE}, "the gateway 192.0.2.1"),
        ({"state": "down", "remote_diagnostic": ON_PURPOSE}, ""),
        ({}, ""),
    ],
)
def test_standby_is_recognized_only_while_the_tunnel_works(status, gateway):
    assert _gateway_on_standby(vswitch.Interface(bfd_status=status, options={"remote_ip": "192.0.2.1"})) == gateway
