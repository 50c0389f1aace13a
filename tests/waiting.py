"""Waiting in tests: poll for a condition, with a timeout so long that only a real fault reaches it."""

import time

PATIENCE_S = 120
"""The timeout for anything that must happen. A passing test never waits this long, so the value can be large enough for
the busiest machine.
"""


def eventually(holds):
    """Wait until `holds()` is true; returns its value."""
    end = time.monotonic() + PATIENCE_S
    while not (value := holds()):
        assert time.monotonic() < end, f"the condition did not become true within {PATIENCE_S} s"
        time.sleep(0.05)
    return value
