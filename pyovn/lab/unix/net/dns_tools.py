"""dig(1), host(1) and nslookup(1): DNS queries."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv6Address

from pyovn.lab.guest.packets import Address, address
from pyovn.lab.guest.resolver import ATTEMPTS, TYPES, Lookup
from pyovn.lab.unix.net.command import Call
from pyovn.lab.unix.shell import Outcome
from pyovn.lab.unix.shell.arguments import ToolError, parse, unsupported
from pyovn.packet import dns

STATUS = {0: "NOERROR", 1: "FORMERR", 2: "SERVFAIL", 3: "NXDOMAIN", 4: "NOTIMP", 5: "REFUSED"}
FLAGS = {dns.RESPONSE: "qr", dns.AUTHORITATIVE: "aa", 0x200: "tc", dns.RECURSION_DESIRED: "rd", 0x80: "ra"}
DIG_FLAGS = ("+short", "+noall", "+answer")
NAMES = {number: name for name, number in TYPES.items()}


def dig(call: Call) -> Outcome:
    """`dig [@SERVER] NAME [TYPE] [+short]`, or `dig -x ADDRESS`."""
    options = parse(call.words, "", "qtx")
    server = ""
    name = options.given.get("q", "")
    kind = options.given.get("t", "A").upper()
    flags = set()
    if "x" in options:
        name = _address(options.given["x"]).reverse_pointer
        kind = "PTR"
    for word in options.operands:
        if word.startswith("@"):
            server = word[1:]
        elif word in DIG_FLAGS:
            flags.add(word)
        elif word.upper() in TYPES:
            kind = word.upper()
        elif word.startswith("+") or (name and word.upper() != "IN"):
            raise unsupported(f"the argument '{word}'")
        elif word.upper() != "IN":
            name = word
    if kind not in TYPES:
        raise ToolError(f"the lab supports the record types {', '.join(TYPES)}, not {kind}")
    lookup = _ask(call, name or ".", TYPES[kind], server)
    if flags - {"+answer"}:
        answers = lookup.reply.answers if lookup.reply and flags != {"+noall"} else ()
        text = _data if "+short" in flags else _record
        return Outcome("".join(f"{text(record)}\n" for record in answers), status=0 if lookup.reply else 9)
    title = f"\n; <<>> DiG 9.18 <<>> {' '.join(call.words)}\n;; global options: +cmd\n"
    if lookup.reply is None:
        tries = [
            f";; communications error to {asked}#53: timed out\n" for asked in lookup.servers for _ in range(ATTEMPTS)
        ]
        return Outcome(f"{title}{''.join(tries)};; no servers could be reached\n", status=9)
    return Outcome(title + "\n".join(_sections(lookup, lookup.reply)) + "\n")


def _sections(lookup: Lookup, reply: dns.Reply) -> Iterator[str]:
    flags = " ".join(name for bit, name in FLAGS.items() if reply.flags & bit)
    counts = f"QUERY: 1, ANSWER: {len(reply.answers)}, AUTHORITY: {len(reply.authorities)}, ADDITIONAL: 0"
    yield ";; Got answer:"
    yield f";; ->>HEADER<<- opcode: QUERY, status: {STATUS.get(reply.error, reply.error)}, id: {reply.ident}"
    yield f";; flags: {flags}; {counts}\n"
    yield f";; QUESTION SECTION:\n{_column(f';{reply.name}.', 32)}IN\t{NAMES.get(reply.type, reply.type)}\n"
    for title, records in (("ANSWER", reply.answers), ("AUTHORITY", reply.authorities)):
        if records:
            yield f";; {title} SECTION:\n" + "".join(f"{_record(record)}\n" for record in records)
    yield ";; Query time: 0 msec"
    yield f";; SERVER: {lookup.server}#53({lookup.server}) (UDP)"
    yield f";; MSG SIZE  rcvd: {lookup.size}\n"


def _record(record: dns.Record) -> str:
    return f"{_column(f'{record.name}.', 24)}{record.ttl_s}\tIN\t{NAMES.get(record.type, record.type)}\t{_data(record)}"


def _column(text: str, column: int) -> str:
    """Pad text with tabs up to a column."""
    return text + "\t" * max((column - len(text) + 7) // 8, 1)


def host(call: Call) -> Outcome:
    """`host NAME [SERVER]`: the addresses of a name, or the name of an address."""
    options = parse(call.words, "", "t")
    words = options.at_most(2)
    wanted = options.given.get("t", "").upper()
    if wanted and wanted not in TYPES:
        raise unsupported(f"the type {wanted}")
    if not words:
        raise ToolError("usage: host NAME [SERVER]")
    name = words[0]
    server = words[1] if words[1:] else ""
    pointer = _pointer(name)
    if wanted:
        kinds = [TYPES[wanted]]
    elif pointer:
        kinds = [dns.PTR]
    else:
        kinds = [dns.A, dns.AAAA]
    lines: list[str] = []
    for kind in kinds:
        lookup = _ask(call, pointer or name, kind, server)
        if lookup.reply is None:
            return Outcome(";; connection timed out; no servers could be reached\n", status=1)
        if lookup.reply.error:
            error = f"{lookup.reply.error}({STATUS.get(lookup.reply.error, 'ERROR')})"
            return Outcome(f"Host {pointer or name}{'.' if pointer else ''} not found: {error}\n", status=1)
        lines += [_sentence(record) for record in lookup.reply.answers]
    return Outcome("".join(f"{line}\n" for line in lines))


def _sentence(record: dns.Record) -> str:
    words = {
        dns.A: "has address",
        dns.AAAA: "has IPv6 address",
        dns.PTR: "domain name pointer",
        dns.CNAME: "is an alias for",
    }
    return f"{record.name} {words.get(record.type, 'has a record')} {_data(record)}"


def nslookup(call: Call) -> Outcome:
    """`nslookup NAME [SERVER]`: resolve a name by DNS."""
    words = parse(call.words, "", "").at_most(2)
    if not words:
        raise ToolError("usage: nslookup NAME [SERVER]")
    name = words[0]
    server = words[1] if words[1:] else ""
    pointer = _pointer(name)
    lookups = [_ask(call, pointer or name, kind, server) for kind in ((dns.PTR,) if pointer else (dns.A, dns.AAAA))]
    replies = [lookup.reply for lookup in lookups if lookup.reply]
    if not replies:
        return Outcome(";; connection timed out; no servers could be reached\n\n", status=1)
    title = f"Server:\t\t{lookups[0].server}\nAddress:\t{lookups[0].server}#53\n\n"
    records = [record for reply in replies for record in reply.answers]
    if pointer and records:
        return Outcome("".join(f"{record.name}\tname = {_data(record)}\n" for record in records) + "\n")
    if not records:
        return Outcome(f"{title}** server can't find {name}: {STATUS.get(replies[0].error or 3)}\n\n", status=1)
    return Outcome(title + "".join(f"Name:\t{record.name}\nAddress: {_data(record)}\n" for record in records) + "\n")


def _ask(call: Call, name: str, kind: int, server: str) -> Lookup:
    """Send a DNS query from the first device that has a route to a server."""
    servers = [call.names.address(server, call.namespace)] if server else call.names.servers(call.namespace)
    lookup = None
    for guest in call.devices:
        if not servers or any(guest.reaches(each) for each in servers):
            lookup = guest.look_up(name, kind, servers)
            if lookup.reply is not None:
                break
    if lookup is None or not lookup.servers:
        raise ToolError("no DNS server is known; name one, or write it to /etc/resolv.conf", 9)
    return lookup


def _pointer(text: str) -> str:
    """The PTR name of an address; empty if the argument is not an address."""
    try:
        return address(text).reverse_pointer
    except ValueError:
        return ""


def _address(text: str) -> Address:
    try:
        return address(text)
    except ValueError:
        raise ToolError(f"'{text}' is not an address", 1) from None


def _data(record: dns.Record) -> str:
    if record.type == dns.A:
        return str(IPv4Address(record.data))
    if record.type == dns.AAAA:
        return str(IPv6Address(record.data))
    return f"{record.target}." if record.target else record.data.hex()
