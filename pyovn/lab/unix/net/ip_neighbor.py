"""`ip neighbor`: the ARP and ND caches of devices."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.neighbors import Neighbor
from pyovn.lab.guest.packets import address
from pyovn.lab.unix.net.ip_view import SHOW, IpError, Record, View, settings
from pyovn.packet.address import format_mac
from pyovn.packet.ethernet import mac_from_text


def neighbor(view: View, command: str, words: list[str]) -> str:
    """Run `ip neighbor COMMAND WORDS…`."""
    alone, values = settings(
        words, ("dev",) if command in (*SHOW, "flush") else ("dev", "lladdr", "nud"), flags=("all",)
    )
    alone = [word for word in alone if word != "to"]
    guests = view.guests(values.get("dev", ""))
    if command in SHOW:
        records = [
            record for guest in guests for record in _records(guest, view) if not alone or record["dst"] == alone[0]
        ]
        return view.printed(records, map(_text, records))
    if command == "flush":
        for guest in guests:
            known = guest.stack.neighbors.known
            learned = [ip for ip, entry in known.items() if not entry.permanent and view.family in (0, ip.version)]
            for ip in (ip for ip in learned if alone in ([], [str(ip)])):
                del known[ip]
        return ""
    if not alone or "dev" not in values:
        raise IpError("Device and destination are required arguments.")
    try:
        wanted, mac = address(alone[0]), mac_from_text(values["lladdr"]) if "lladdr" in values else None
    except ValueError as error:
        raise IpError(f"Error: {error}") from None
    known = guests[0].stack.neighbors.known
    if command == "del":
        if known.pop(wanted, None) is None:
            raise IpError("RTNETLINK answers: No such file or directory", 2)
    elif command == "add" and wanted in known and known[wanted].mac is not None:
        raise IpError("RTNETLINK answers: File exists", 2)
    else:
        known[wanted] = Neighbor(mac, permanent=values.get("nud", "permanent") == "permanent")
    return ""


def _records(guest: Guest, view: View) -> Iterator[Record]:
    for found, entry in guest.stack.neighbors.known.items():
        if view.family in (0, found.version):
            known = {"lladdr": format_mac(entry.mac)} if entry.mac is not None else {}
            router = {"router": None} if entry.router else {}
            yield {"dst": str(found), "dev": guest.name, **known, **router, "state": [entry.state(view.now)]}


def _text(record: Record) -> str:
    mac = f" lladdr {record['lladdr']}" if "lladdr" in record else ""
    return f"{record['dst']} dev {record['dev']}{mac}{' router' if 'router' in record else ''} {record['state'][0]} "
