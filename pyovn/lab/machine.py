"""A simulated physical machine outside the overlay.

It has network devices, addresses and a shell, but no Open vSwitch.
"""

from __future__ import annotations

from pyovn.lab.devices import Devices
from pyovn.lab.guest.guest import Guest
from pyovn.lab.lan import Lan
from pyovn.lab.unix.net.command import Names
from pyovn.lab.unix.net.ip import Namespaces
from pyovn.lab.unix.net.programs import net_tools
from pyovn.lab.unix.system.programs import host_shell
from pyovn.lab.world import World


class Machine:
    """A machine on physical networks."""

    def __init__(self, name: str, world: World) -> None:
        self.name = name
        self.world = world
        self.devices = Devices(world, name)
        self.guests = self.devices.guests
        self.shell = host_shell(name, world.run, lambda: world.now)
        self.namespaces = Namespaces(self.devices, self.shell.call)
        self.shell.programs |= {
            **net_tools(Names(self.devices, self.shell, self.tcp_ports)),
            "ip": self.namespaces.program,
        }

    def wall_ms(self) -> int:
        """The machine's time of day in milliseconds.

        It is the simulated time, unless the machine's clock has been set.
        """
        return int((self.world.now + self.shell.clock_offset_s) * 1000)

    def tcp_ports(self) -> list[int]:
        """The TCP ports on which database servers listen."""
        return []

    def plug(self, device: str, lan: Lan) -> Guest:
        """Add a device on a physical network and set it up."""
        return self.devices.plug(device, lan)
