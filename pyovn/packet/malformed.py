"""The error for invalid packets."""

from __future__ import annotations


class Malformed(ValueError):
    """A packet is invalid. The message names the protocol and the fault."""

    def __init__(self, protocol: str, fact: str) -> None:
        super().__init__(f"{protocol}: {fact}")
        self.protocol = protocol
        self.fact = fact
