"""The data that earlier releases have stored, and the layouts of their eBPF maps."""

import json
from pathlib import Path

DATA = Path(__file__).with_name("data")
RESTART = json.loads((DATA / "restart.json").read_text())
LAYOUT_6 = json.loads((DATA / "layout-6.json").read_text())
"""The conntrack map entries of the eBPF datapath of release 26.3.4, saved at the time `now`, and that release's
`dpctl/dump-conntrack -m`.
"""


def slots_of_layout_6(now):
    """The stored conntrack map entries.

    Their expiry times are shifted, so that at `now` they have the lifetime that they had when they were saved.
    """
    delay = int((now - LAYOUT_6["now"]) * 1e9) & ~0xFF
    for stored in map(bytes.fromhex, LAYOUT_6["slots"]):
        yield (int.from_bytes(stored[:8], "little") + delay).to_bytes(8, "little") + stored[8:]
