"""The commands `dpif/show-dp-features` and `dpif/set-dp-features`."""

from __future__ import annotations

from pyovn.vswitch.commands.command import Command, CommandRefused, bridge_of
from pyovn.vswitch.switch import Switch
from pyovn.vswitch.xlate.native_tunnels import is_native

FEATURES: dict[str, tuple[str, bool | int]] = {
    "masked_set_action": ("Masked set action", True),
    "tnl_push_pop": ("Tunnel push pop", False),
    "ufid": ("Ufid", True),
    "trunc": ("Truncate action", True),
    "clone": ("Clone action", True),
    "sample_nesting": ("Sample nesting", 0),
    "ct_eventmask": ("Conntrack eventmask", False),
    "ct_clear": ("Conntrack clear", True),
    "max_hash_alg": ("Max dp_hash algorithm", 0),
    "check_pkt_len": ("Check pkt length action", True),
    "ct_timeout": ("Conntrack timeout policy", True),
    "explicit_drop_action": ("Explicit Drop action", False),
    "lb_output_action": ("Optimized Balance TCP mode", False),
    "ct_zero_snat": ("Conntrack all-zero IP SNAT", True),
    "add_mpls": ("MPLS Label add", True),
    "psample": ("psample action", False),
    "max_vlan_headers": ("Max VLAN headers", 1),
    "max_mpls_depth": ("Max MPLS depth", 3),
    "recirc": ("Recirc", True),
    "ct_state": ("CT state", True),
    "ct_zone": ("CT zone", True),
    "ct_mark": ("CT mark", True),
    "ct_label": ("CT label", True),
    "ct_state_nat": ("CT state NAT", True),
    "ct_orig_tuple": ("CT orig tuple", True),
    "ct_orig_tuple6": ("CT orig tuple for IPv6", True),
    "nd_ext": ("IPv6 ND Extension", True),
}
"""The description and value of each feature, keyed by its name in `dpif/set-dp-features`."""


def show_features(switch: Switch, words: list[str], now: float) -> str:
    """`dpif/show-dp-features BRIDGE`: print the features of the bridge's datapath."""
    bridge_of(switch, words[0])
    return "".join(f"{title}: {_yes(value)}\n" for title, value in _features(switch).values())


def _features(switch: Switch) -> dict[str, tuple[str, bool | int]]:
    current = {"tnl_push_pop": is_native(switch.ofproto), "max_vlan_headers": switch.ofproto.vlan_limit}
    return {name: (title, current.get(name, value)) for name, (title, value) in FEATURES.items()}


def _yes(value: bool | int) -> str:
    if isinstance(value, bool):
        return "Yes" if value else "No"
    return str(value)


def set_feature(switch: Switch, words: list[str], now: float) -> str:
    """`dpif/set-dp-features BRIDGE [FEATURE [VALUE]]`: print or set features.

    Only `tnl_push_pop` can be changed, and only with dummy devices.
    """
    rest = [word for word in words if word != "--force"]
    bridge_of(switch, rest[0])
    names = rest[1:2] or list(FEATURES)
    if names[0] not in FEATURES:
        raise CommandRefused("Unexpected support field")
    values = {name: str(value).lower() for name, (_, value) in _features(switch).items()}
    underlay = switch.ofproto.underlay
    if len(rest) < 3:
        return "".join(
            f"{name} ({FEATURES[name][0]}) : [run time]:{values[name]}, [boot time]:{values[name]}\n" for name in names
        )
    if names[0] == "tnl_push_pop" and underlay is not None and rest[2] in ("true", "false"):
        underlay.carries_tunnels = rest[2] == "true"
    elif rest[2].lower() != values[names[0]]:
        raise CommandRefused(f"{names[0]} is {values[names[0]]} and cannot be changed")
    return ""


COMMANDS = (
    Command("dpif/show-dp-features", "bridge", 1, 1, show_features),
    Command("dpif/set-dp-features", "[--force] bridge [feature [value]]", 1, 4, set_feature),
)
