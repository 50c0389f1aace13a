"""A daemon reports that it is active only while it holds the lock."""

from types import SimpleNamespace

from pyovn.core.management import Commands
from pyovn.daemons.standby import follow_lock, offer_standby
from pyovn.ovsdb.client.replica import Replica
from pyovn.schemas import sb


class Daemon:
    """A fake daemon whose northbound database is disconnected at first."""

    def __init__(self):
        self.paused = False
        self.nb = SimpleNamespace(connected=False)
        self.sb = Replica(sb, [], lock="lock")

    @property
    def is_active(self):
        return self.nb.connected and self.sb.has_lock


def test_status_is_standby_until_the_lock_is_granted():
    daemon = Daemon()
    commands = Commands()
    offer_standby(commands, daemon, "lock", daemon.sb.want_lock, {"nb": daemon.nb, "sb": daemon.sb})
    follow_lock(daemon, "lock", daemon.sb, [daemon.nb])
    daemon.nb.connected = True
    assert commands.call("status", []) == "Status: standby\n"
