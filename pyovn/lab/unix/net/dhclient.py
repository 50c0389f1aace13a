"""dhclient(8): obtains an address by DHCP, and gives up after a minute."""

from __future__ import annotations

from itertools import pairwise

from pyovn.lab.guest.dhcp4 import State
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import parse


def dhclient(call: Call) -> Outcome:
    # Ignore -pf, -lf and -nw: the simulated client keeps no files, and always runs to completion.
    words = [
        word for before, word in pairwise(["", *call.words]) if not {before, word} & {"-pf", "-lf"} and word != "-nw"
    ]
    options = parse(words, "146diINqrvx", "", {"no-pid": "no-pid"})
    options.at_most(1)
    guest = next((guest for guest in call.devices if guest.name in options.operands or not options.operands), None)
    if guest is None:
        return Outcome(err=f'Cannot find device "{" ".join(options.operands)}"\n', status=1)
    if "r" in options or "x" in options:
        guest.stack.leases.release()
        guest.wake()
        return Outcome()
    if "6" in options:
        client6 = guest.run_dhcp(guest.start_dhcp6())
        lines = [f"Listening on Socket/{guest.name}", f"Sending on   Socket/{guest.name}", *client6.log]
        state = client6.state
    else:
        client = guest.run_dhcp(guest.start_dhcp())
        device = f"LPF/{guest.name}/{guest.mac}"
        lines = [f"Listening on {device}", f"Sending on   {device}", "Sending on   Socket/fallback", *client.log]
        state = client.state
    text = "\n".join(line.replace("{device}", guest.name) for line in lines)
    return Outcome("" if "q" in options else f"{text}\n", status=0 if state is State.BOUND else 2)
