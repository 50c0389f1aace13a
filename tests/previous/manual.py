"""Chooses the command lines of the previous release's manual that run as they are written."""

import re

from tests.previous.documented import manual_commands

NOT_AS_WRITTEN = {
    r"^(?!pyovn |ovn-[ns]bctl |ovn-trace |ovsdb-)": "it manages the devices, services or keys of a real host",
    r"[ :=>]/\w|(tcp|ssl):": "it names a path of the machine, or another host",
    r"\$(?!\w+_ip4)": "it needs a variable of its page",
    r"wait-until|--nb=(?!nb\.db)|undo \w": "it needs a VM, an archive or a transaction of its page",
    r"^pyovn (observe|map)|--watch|--serve|^pyovn lab(?!.* -c )": "it does not end by itself",
    r"^pyovn doctor|--probe": "its time limits are too short for a busy machine",
    r"^pyovn (replace|restore)": "it would change the programs of this machine",
}
"""Patterns of the other lines, with reasons. The cases in `scripts/` give such commands other arguments."""

RUNNABLE = [line for line in manual_commands() if not any(re.search(pattern, line) for pattern in NOT_AS_WRITTEN)]
QUESTIONS = [line for line in RUNNABLE if re.match(r"pyovn |ovn-trace |ovn-nbctl --(preview|check)", line)]
"""These are about the network of `network.sh`."""
CHANGES = [line for line in RUNNABLE if line not in QUESTIONS]
"""These build the networks of the tutorials and guides."""
