"""Waiting in tests: poll for a condition, with a timeout so long that only a real fault reaches it."""

import time

PATIENCE_S = 120
"""The limit for anything that must happen. A test that passes never waits this long, so it can suit the busiest machine."""


def eventually(holds):
    """Wait until `holds()` is true; returns its value."""
    end = time.monotonic() + PATIENCE_S
    while not (value := holds()):
        assert time.monotonic() < end, f"it did not come true in {PATIENCE_S} s"
        time.sleep(0.05)
    return value
