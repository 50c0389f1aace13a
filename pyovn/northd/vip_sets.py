"""The names of the southbound address sets in which routers keep their VIPs.

`pyovn why` imports this, so it imports nothing.
"""

VIP_SETS = "_rtr_lb_"
"""The prefix of the names."""


def set_name(key: int, *, ipv6: bool) -> str:
    """The name of the set of the router that has tunnel key `key`."""
    return f"{VIP_SETS}{key}_ip{6 if ipv6 else 4}"
