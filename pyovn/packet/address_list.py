"""The parser for the IP addresses in database rows and command lines.

| Function | Syntax | Example of use |
| --- | --- | --- |
| `parse_host` | `IP` | A tunnel endpoint, a multicast group |
| `parse_prefix` | `IP`, `IP/LENGTH`, `IP/MASK` | A route, a router port's network, a NAT rule |
| `parse_socket_address` | `IP`, `IP:PORT`, `[IP]:PORT` | A load balancer's VIP or backend |
| `parse_address_list` | `MAC [PREFIX…]` | A logical port's `addresses` and `port_security` |

Python's `ipaddress` must not parse such text. It accepts anything after a `%`, reads the wildcard mask `0.0.0.255` as
/24, and refuses IPv6 netmasks. `address_objects.py` makes its objects from this module's results.
"""

from __future__ import annotations

from pyovn.core.caches import text_cache
from pyovn.core.number import whole_number
from pyovn.core.value import Value
from pyovn.packet.address import format_ipv4, format_ipv6, parse_ipv4, parse_ipv6, parse_mac


class IpAddress(Value, frozen=True):
    """An IP address with the prefix length of its network."""

    version: int
    number: int
    length: int

    def __str__(self) -> str:
        return format_ipv4(self.number) if self.version == 4 else format_ipv6(self.number)

    @property
    def bits(self) -> int:
        """The width of the address in bits."""
        return 32 if self.version == 4 else 128

    @property
    def mask(self) -> int:
        return (1 << self.bits) - (1 << self.bits - self.length)

    @property
    def with_length(self) -> str:
        """`IP/LENGTH`."""
        return f"{self}/{self.length}"

    @property
    def network(self) -> IpAddress:
        """The same prefix with its host bits cleared."""
        return IpAddress(self.version, self.number & self.mask, self.length)

    def holds(self, other: IpAddress) -> bool:
        """Whether another address or prefix is within this one's network."""
        if self.version != other.version or other.length < self.length:
            return False
        return self.number & self.mask == other.number & self.mask


class SocketAddress(Value, frozen=True):
    """An IP address and an L4 port, which is 0 if there is none."""

    ip: IpAddress
    port: int

    def __str__(self) -> str:
        return join_port(str(self.ip), self.port)


class AddressList(Value, frozen=True):
    """A MAC address and the IP addresses after it."""

    mac: int
    ips: tuple[IpAddress, ...] = ()
    rest: tuple[str, ...] = ()
    """The remaining tokens, starting with the first one that is not an IP address."""

    def first(self, version: int) -> IpAddress | None:
        """The first address of an IP version."""
        return next((ip for ip in self.ips if ip.version == version), None)


def split_words(text: str) -> list[str]:
    """Split an address list at spaces and commas."""
    return text.replace(",", " ").split()


def parse_ip(word: str) -> IpAddress | None:
    """`IP`, `IP/LENGTH` or `IP/MASK` with a contiguous mask; None for anything else."""
    address, slash, suffix = word.partition("/")
    version, bits, parse = (6, 128, parse_ipv6) if ":" in address else (4, 32, parse_ipv4)
    number = parse(address)
    if number is None:
        return None
    if not slash:
        return IpAddress(version, number, bits)
    mask = parse(suffix)
    ip = IpAddress(version, number, whole_number(suffix, bits + 1) if mask is None else mask.bit_count())
    return ip if ip.length <= bits and mask in (None, ip.mask) else None


def parse_host(text: str) -> IpAddress | None:
    """Parse a single address, without a prefix length or leading zeros; None if it is invalid."""
    return None if "/" in text else parse_ip(text)


def parse_prefix(text: str) -> IpAddress | None:
    """Parse `IP`, `IP/LENGTH` or `IP/MASK`, and keep the host bits; None if it is invalid.

    As in OVN, the text may begin with spaces, and IPv4 octets may have leading zeros. They are decimal even then.
    """
    word = text.lstrip(" ")
    ip = parse_ip(word)
    if ip is None and ":" not in word:
        return parse_ip(_without_leading_zeros(word))
    return ip


def parse_socket_address(text: str) -> SocketAddress | None:
    """Parse `IP`, `IP:PORT` or `[IP]:PORT`; None if it is invalid."""
    address, port_text = split_port(text)
    if port_text and not text.endswith(f":{port_text}"):
        return None  # The colon after `]` is missing.
    ip = parse_host(address)
    port = whole_number(port_text or "0", -1)
    if ip is None or not 0 <= port <= 0xFFFF:
        return None
    return SocketAddress(ip, port)


def join_port(address: str, port: int | str) -> str:
    """Format `IP:PORT` or `[IP]:PORT`, or only `IP` for the number 0 or an empty port."""
    if not port:
        return address
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def split_port(text: str) -> tuple[str, str]:
    """The address and the port of a VIP or backend: `IP`, `IP:PORT` or `[IP]:PORT`. Neither is checked."""
    if text.startswith("["):
        address, _, port = text[1:].partition("]")
        return address, port.removeprefix(":")
    address, _, port = text.partition(":")
    return (text, "") if ":" in port else (address, port)


def canonical_ip(word: str) -> str:
    """An IP address in its standard spelling, for comparisons; any other word is returned unchanged."""
    return str(parse_host(word) or word)


def is_loopback(word: str) -> bool:
    """Whether a word is a loopback address of either IP version."""
    ip = parse_ip(word)
    return ip is not None and (ip.number >> 24 == 127 if ip.version == 4 else ip.number == 1)


def is_unicast(word: str) -> bool:
    """Whether a word is an IP address that a host can have: not the unspecified one, nor a multicast or the broadcast
    address.
    """
    ip = parse_ip(word)
    if ip is None or not ip.number:
        return False
    return ip.number >> 28 != 0xE and ip.number != 0xFFFFFFFF if ip.version == 4 else ip.number >> 120 != 0xFF


def _without_leading_zeros(word: str) -> str:
    return "/".join(
        ".".join(number.lstrip("0") or number[:1] for number in part.split(".")) for part in word.split("/")
    )


@text_cache(4096)
def parse_address_list(text: str) -> AddressList | None:
    """Parse `MAC [IP[/LENGTH]…]`; None unless it begins with a MAC address.

    Tokens are separated by spaces or commas. Parsing stops at the first token that is not an IP address, and the caller
    interprets the rest. As in OVN, only the last two digits of a longer octet of the MAC address count.
    """
    words = split_words(text)
    mac = parse_mac(words[0], long_groups=True) if words else None
    if mac is None:
        return None
    ips: list[IpAddress] = []
    for word in words[1:]:
        ip = parse_prefix(word)
        if ip is None:
            break
        ips.append(ip)
    return AddressList(mac, tuple(ips), tuple(words[1 + len(ips) :]))


def parse_address_lists(texts: tuple[str, ...]) -> list[AddressList]:
    """Parse the elements of a column that begin with a MAC address.

    Keywords such as `unknown` and `router` are skipped.
    """
    return [parsed for parsed in map(parse_address_list, texts) if parsed is not None]


def parse_mac_mappings(text: str) -> tuple[list[tuple[str, int]], list[str]]:
    """Parse `NETWORK:MAC,…`, as in `ovn-chassis-mac-mappings`.

    Returns the (physical network, address) pairs, and the invalid parts.
    """
    macs = {part: parse_mac(part.partition(":")[2]) for part in map(str.strip, text.split(",")) if part}
    pairs = [(part.partition(":")[0], mac) for part, mac in macs.items() if mac is not None]
    return pairs, [part for part, mac in macs.items() if mac is None]
