"""Generates the SB_Global row, and the options that ovn-northd adds to NB_Global."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator

from pyovn.logical.version import INTERNAL_VERSION
from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY, MAX_VXLAN_PORT_KEY
from pyovn.northd.addresses import parse_mac
from pyovn.northd.allotted import RetiredKeys
from pyovn.northd.global_options import is_on
from pyovn.northd.southbound.wanted import Wanted, wanted
from pyovn.ovsdb.operation import EVERY, Update, by_uuid
from pyovn.query import Engine, index, projection, query
from pyovn.schemas import nb, sb, sb_settings
from pyovn.schemas.nb_settings import GlobalOptions, SwitchConfig

MAX_TUNNEL_ID = (1 << 24) - (1 << 16)
"""Geneve has 24 bits for a datapath; the highest values are reserved for transit switches and routers."""

MAX_VXLAN_TUNNEL_ID_OF_ZONE = (1 << 10) - 1
"""With VXLAN between availability zones, the higher keys are for transit switches."""

MAX_PORT_KEY = (1 << 15) - 1


def made_mac(seed: str) -> str:
    """A locally administered unicast MAC address, derived from `seed`."""
    octets = bytearray(hashlib.blake2b(seed.encode(), digest_size=6).digest())
    octets[0] = octets[0] & 0xFC | 0x02
    return octets.hex(":")


def usable_mac_prefix(ref: str, chosen: str) -> str:
    """The first three octets of `chosen`.

    If they are invalid or zero, three that are derived from the UUID of NB_Global.
    """
    mac = parse_mac(":".join([*chosen.split(":")[:3], "00:00:00"]))
    if mac is None or mac == "00:00:00:00:00:00":
        mac = made_mac(f"{ref} prefix")
    return mac[:8]


@projection
def _chosen_options(db: Engine, ref: str) -> dict[str, str] | None:
    row = db.get(nb.NBGlobal, ref)
    return row.options if row else None


@query
def completed_options(db: Engine, ref: str) -> dict[str, str]:
    """NB_Global's options, with generated ones where they are not set."""
    chosen = _chosen_options(db, ref)
    if chosen is None:
        return {}
    options = {
        GlobalOptions.svc_monitor_mac: made_mac(f"{ref} monitor"),
        GlobalOptions.svc_monitor_mac_dst: made_mac(f"{ref} monitored"),
        **chosen,
    }
    options[GlobalOptions.mac_prefix] = usable_mac_prefix(ref, chosen.get(GlobalOptions.mac_prefix, ""))
    options[GlobalOptions.max_tunid] = str(max_tunnel_id(db))
    options[GlobalOptions.northd_internal_version] = INTERNAL_VERSION
    return dict(sorted(options.items()))


@query
def shares_tunnel_ids(db: Engine) -> bool:
    """Whether tunnel keys must fit VXLAN: some chassis has VXLAN tunnels, and `vxlan_mode` is not off."""
    return bool(db.find(sb.Encap, "type", "vxlan")) and is_on(db, GlobalOptions.vxlan_mode)


def _of_another_zone(db: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    row = db.get(nb.LogicalSwitch, ref)
    if row is not None and SwitchConfig.ic_vxlan_mode in row.other_config:
        yield "", True


_BETWEEN_ZONES = index((nb.LogicalSwitch, _of_another_zone))
"""Non-empty, under the key "", if any switch has `ic-vxlan_mode`."""


@query
def max_tunnel_id(db: Engine) -> int:
    """The highest tunnel key of a datapath that all tunnels can carry."""
    if _BETWEEN_ZONES(db, ""):
        return MAX_VXLAN_TUNNEL_ID_OF_ZONE
    return MAX_VXLAN_DATAPATH_KEY if shares_tunnel_ids(db) else MAX_TUNNEL_ID


@query
def max_port_key(db: Engine) -> int:
    """The highest tunnel key of a port that all tunnels can carry.

    The upper half of the key range is reserved for multicast groups.
    """
    return MAX_VXLAN_PORT_KEY if shares_tunnel_ids(db) else MAX_PORT_KEY


def sb_global(db: Engine, ref: str) -> Iterator[Wanted]:
    """SB_Global's only row, with the options of NB_Global and options that ovn-northd adds."""
    row = db.get(nb.NBGlobal, ref)
    if row is None:
        return
    options = {
        **completed_options(db, ref),
        sb_settings.GlobalOptions.arp_ns_explicit_output: "true",
        sb_settings.GlobalOptions.register_consolidation: "true",
    }
    if retired := db.get(RetiredKeys, ""):
        options[sb_settings.GlobalOptions.retired_tunid] = str(retired.key)
    yield wanted(sb.SBGlobal, "", options=options, ipsec=row.ipsec)


@query
def southbound_cfg(db: Engine) -> int:
    """The `nb_cfg` that the southbound database has reached."""
    rows = [db.get(sb.SBGlobal, ref) for ref in db.every(sb.SBGlobal)]
    return next((row.nb_cfg for row in rows if row), 0)


def progress(db: Engine) -> Iterator[Update]:
    """The update that copies the northbound `nb_cfg` to SB_Global, if they differ."""
    for ref in db.every(nb.NBGlobal):
        row = db.get(nb.NBGlobal, ref)
        if row is not None and row.nb_cfg != southbound_cfg(db):
            # Select by uuid, so that this update fails together with the others if the database is restored meanwhile.
            where = next(map(by_uuid, db.every(sb.SBGlobal)), EVERY)
            yield Update(sb.SBGlobal, where, {"nb_cfg": row.nb_cfg})
