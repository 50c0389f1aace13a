"""The options of ovs-ofctl."""

from __future__ import annotations

from pyovn.cli.options import CLIENT_LOGGING, CLIENT_TLS, COMMON, DAEMON, Option, options_in_order
from pyovn.openflow.text.flow_formats import formats_of, name_formats, parse_formats
from pyovn.openflow.versions import OF10, OF11, OF12, OF13, OF14, OF15, VERSION_NAMES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

OPTIONS = (
    Option("protocols", "required", short="O", help="the OpenFlow versions to use, such as OpenFlow13"),
    Option(
        "flow-format", "required", short="F", help="the flow formats to use: OpenFlow10, NXM, OpenFlow11, OXM or any"
    ),
    Option("strict", help="match flows exactly, with their priority"),
    Option("bundle", help="change all flows or groups, or none"),
    Option("readd", help="replace flows that have not changed, too"),
    Option("may-create", help="mod-group: add the group if it is missing"),
    Option("read-only", help="refuse commands that change the switch"),
    Option("names", help="print the names of ports and tables (default on a terminal)"),
    Option("no-names", help="print and accept only numbers"),
    Option("stats", help="print flows with statistics (default)"),
    Option("no-stats", help="print flows without statistics"),
    Option("sort", "optional", help="sort flows by a field, or by priority"),
    Option("rsort", "optional", help="sort in descending order"),
    Option("color", "optional", help="color flows: always, never, or auto for a terminal"),
    Option("more", short="m", help="print more details; can be repeated"),
    Option("packet-in-format", "required", short="P", help="monitor: standard, nxt_packet_in or nxt_packet_in2"),
    Option("timestamp", help="monitor, snoop, ofp-parse-pcap: print the time of each message"),
    Option("raw", help="ofp-print: the standard input has bytes, not hexadecimal digits"),
    Option("bare", help="compose-packet: print only hexadecimal digits"),
    Option("pcap", help="compose-packet: write a capture file"),
    Option("bad-csum", help="compose-packet: make a checksum wrong"),
    Option("timeout", "required", short="t", help="give up after this many seconds"),
    *COMMON,
)
"""The options that `--help` lists. Those for daemons, logging and TLS are accepted too."""
_COLORS = {"always": True, "yes": True, "force": True, "never": False, "no": False, "none": False}
_FALLBACKS = (OF10, OF13, OF14, OF15, OF12, OF11)


class OfctlOptions:
    """The parsed options of ovs-ofctl. The constructor raises ValueError for an invalid command line."""

    def __init__(self, argv: Sequence[str]) -> None:
        self.given, self.operands = options_in_order(argv, (*OPTIONS, *DAEMON, *CLIENT_LOGGING, *CLIENT_TLS))
        self.values = dict(self.given)
        self.verbosity = self.given.count(("more", ""))
        self.is_debugging = any(name == "verbose" and not value.startswith("PATTERN") for name, value in self.given)
        self.is_pinned = "protocols" in self or "flow-format" in self
        """Whether -O or -F was given, which rules out falling back to another OpenFlow version."""
        self.formats = self._formats()
        timeout = self.values.get("timeout", "1")
        if not timeout.isdecimal() or not 0 < int(timeout) < 1 << 31:
            raise ValueError(f"value {timeout} on -t or --timeout is invalid")
        if self.values.get("color", "").lower() not in (*_COLORS, "", "auto", "tty", "if-tty"):
            raise ValueError(f"incorrect value `{self.values['color']}' for --color")

    def __contains__(self, name: str) -> bool:
        return name in self.values

    def last_of(self, *names: str) -> str:
        """Which of these options was given last; "" if none."""
        return next((name for name, _ in reversed(self.given) if name in names), "")

    def among(self, group: Sequence[Option]) -> list[tuple[str, str]]:
        """The (name, value) pairs of the given options that belong to `group`, such as `CLIENT_TLS`."""
        names = {option.name for option in group}
        return [(name, value) for name, value in self.given if name in names]

    def is_colored(self, is_terminal: bool) -> bool:
        """Whether flows are printed in color."""
        return "color" in self and _COLORS.get(self.values["color"].lower(), is_terminal)

    def _formats(self) -> int:
        known = {name.lower(): version for version, name in VERSION_NAMES.items()}
        named = self.values.get("protocols", "OpenFlow10").replace(",", " ").split() or [""]
        if unknown := [name for name in named if name.lower() not in known]:
            raise ValueError(f'Unknown OpenFlow version: "{unknown[0]}"')
        versions = sorted({known[name.lower()] for name in named})
        if ("bundle" in self or self.operands[:1] == ["bundle"]) and versions[-1] < OF13:
            versions = [OF14]
        wanted = parse_formats(self.values.get("flow-format", "any"))
        if not wanted & formats_of(versions):
            if "protocols" not in self:
                return wanted
            raise ValueError(
                f"None of the enabled OpenFlow versions ({', '.join(VERSION_NAMES[version] for version in versions)}) "
                f"supports any of the enabled flow formats ({name_formats(wanted)}).  "
                "(Use -O to enable additional OpenFlow versions or -F to enable additional flow formats.)"
            )
        return wanted & formats_of(versions)

    def formats_for(self, usable: int) -> int:
        """The flow formats in `usable` that the options allow. If there are none and neither -O nor -F was given, fall
        back to another OpenFlow version.
        """
        for formats in (self.formats, *(formats_of([version]) for version in _FALLBACKS if not self.is_pinned)):
            if usable & formats:
                return usable & formats
        allowed = name_formats(self.formats)
        raise ValueError(
            f"none of the usable flow formats ({name_formats(usable)}) is among the allowed flow formats ({allowed})"
        )
