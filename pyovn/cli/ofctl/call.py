"""The context of an `ovs-ofctl` command: its arguments and options, sessions with switches, files and output."""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ofctl.client import ERROR_TYPE, NoCommonVersion, OpenFlowClient
from pyovn.core.file_text import text_of
from pyovn.core.value import Value, replace
from pyovn.openflow.message_registry import FORMS, Printing, decode, encode
from pyovn.openflow.messages.session import FlowModTableId, SetFlowFormat
from pyovn.openflow.text.flow_formats import (
    ANY_FORMAT,
    NXM,
    NXM10,
    NXM10_TABLES,
    PLAIN,
    PLAIN10,
    PLAIN10_TABLES,
    WITH_TABLES,
    formats_of,
    name_formats,
    versions_of,
)
from pyovn.openflow.text.message_text import format_bytes
from pyovn.openflow.versions import OF10, VERSIONS
from pyovn.openflow.wire.layout import ONES32

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from pyovn.cli.ofctl.client import ByteStream
    from pyovn.cli.ofctl.options import OfctlOptions
    from pyovn.openflow.message_registry import Message
    from pyovn.openflow.ports import Names


class OfctlWorld(Value, frozen=True):
    """The I/O functions through which an `ovs-ofctl` command reaches switches, files and the terminal."""

    dial: Callable[[str, str], ByteStream]
    """Connects to a remote. Given a bridge name instead, connects to the bridge's socket with the suffix in the second
    argument (`mgmt` or `snoop`). Raises `CommandError`.
    """
    read: Callable[[str], bytes]
    """The content of a file; `-` is the standard input. Raises `CommandError`."""
    is_file: Callable[[str], bool]
    out: Callable[[str], object]
    """Writes output. Bytes that are not text come as surrogate escapes."""
    err: Callable[[str], object]
    now: Callable[[], float]
    """Returns the time in seconds since 1970."""
    log: Callable[[str, str, str], object] | None = None
    """Logs a message, given its module, level and text. If this is None, the log goes to `err`."""
    serve: Callable[[Any], int] | None = None
    """Runs a `SwitchWatcher` as a daemon; without it, `monitor` and `snoop` print until their session ends."""
    is_terminal: bool = False
    colors: str = ""
    """The value of the environment variable OVS_COLORS."""


class _AskedNames(dict[int, str]):
    """Port and table names for parsing. They are requested from the switch only if the input uses a name."""

    def __init__(self, fetch: Callable[[], dict[int, str]]) -> None:
        super().__init__()
        self._fetch = fetch

    def items(self) -> Any:
        return self._fetch().items()

    def __bool__(self) -> bool:
        return True


class OfctlCall:
    """One invocation of an `ovs-ofctl` command. If the command needs a switch, the first argument names it."""

    def __init__(self, words: Sequence[str], options: OfctlOptions, world: OfctlWorld) -> None:
        self.words = words
        self.options = options
        self.world = world
        self.out = world.out
        self.verbosity = options.verbosity
        self.switch = words[0] if words else ""
        self.names: Names = (
            None if options.last_of("names", "no-names") == "no-names" else _AskedNames(self._fetch_names)
        )
        """The names of ports and tables that the arguments may use."""
        self.shows_names = options.last_of("names", "no-names") == "names" or (
            world.is_terminal and self.names is not None
        )
        self.xids = iter(range(1, ONES32))
        self.clients: list[OpenFlowClient] = []
        self._names: dict[int, str] | None = None

    def word(self, at: int, otherwise: str = "") -> str:
        """The argument at index `at`, or `otherwise` if it was not given."""
        return self.words[at] if at < len(self.words) else otherwise

    def log(self, module: str, level: str, text: str) -> None:
        """Log a message. Without a log function, everything except debug messages goes to the standard error."""
        if self.world.log:
            self.world.log(module, level, text)
        elif level != "DBG":
            self.world.err(f"{module}|{level}|{text}\n")

    def text(self, name: str) -> str:
        return text_of(self.world.read(name))

    def connect(self, usable: int = ANY_FORMAT, suffix: str = "mgmt") -> OpenFlowClient:
        """Open a session in an OpenFlow version that supports one of the flow formats in the bit mask `usable`."""
        try:
            return self._connect(versions_of(self.options.formats_for(usable)), suffix)
        except NoCommonVersion as problem:
            others = usable & formats_of(version for version in problem.offered if version in VERSIONS)
            if self.options.is_pinned or not others:
                raise
        return self._connect(versions_of(self.options.formats_for(others)), suffix)

    def _connect(self, versions: Sequence[int], suffix: str) -> OpenFlowClient:
        def tap(what: str, data: bytes) -> None:
            self.log("vconn", "DBG", f"{self.switch}: {what}: {format_bytes(data).rstrip()}")

        stream = self.world.dial(self.switch, suffix)
        self.clients.append(
            OpenFlowClient(
                stream, self.switch, versions, xids=self.xids, tap=tap if self.options.is_debugging else None
            )
        )
        return self.clients[-1]

    def connect_for_flows(self, usable: int, *, dumping: bool = False) -> tuple[OpenFlowClient, int]:
        """Open a session and negotiate a flow format: the simplest usable one or, if `dumping`, one that shows all
        fields. Returns the client and the format.
        """
        client = self.connect(usable)
        allowed = self.options.formats_for(usable & formats_of([client.version]))
        if client.version != OF10:
            return client, allowed
        choices = (
            (NXM10, NXM10_TABLES, PLAIN10, PLAIN10_TABLES)
            if dumping
            else (PLAIN10, PLAIN10_TABLES, NXM10, NXM10_TABLES)
        )
        for chosen in filter(allowed.__and__, choices):
            steps = [
                step
                for step, needed in ((SetFlowFormat(2), NXM), (FlowModTableId(True), WITH_TABLES))
                if chosen & needed
            ]
            if not any(client.errors_for([client.encode(step)]) for step in steps):
                client.prefer = ("OFPT_FLOW_MOD",) if chosen & PLAIN else ()
                return client, chosen
        raise CommandError(f"switch does not support any of the usable flow formats ({name_formats(usable)})")

    def _fetch_names(self) -> dict[int, str]:
        from pyovn.cli.ofctl.names import names_of

        if self._names is None:
            client = self.connect()
            self._names = names_of(client)
            client.close()
        return self._names

    @property
    def shown_names(self) -> Names:
        """The names of ports and tables to print."""
        return self._fetch_names() if self.shows_names and self.clients else None

    def format(self, data: bytes, verbosity: int) -> str:
        """Format a message at this verbosity, plus one for each -m."""
        return format_bytes(data, Printing(self.verbosity + verbosity, self.shown_names, self.log))

    def dump(self, request: Message, client: OpenFlowClient | None = None) -> None:
        """Send a request and print its reply."""
        usable = formats_of(version for form in FORMS[type(request)] for version in form.versions)
        for data in (client or self.connect(usable)).replies(request):
            self.out(self.format(data, 1))


def dump_one(call: OfctlCall, request: Message, is_wanted: Callable[[Any], bool] | None) -> None:
    """Send a request, and print the reply's entries that pass `is_wanted` (all if it is None). Filtering happens here
    because most OpenFlow versions cannot request a single port or group.
    """
    for data in call.connect().replies(request):
        if is_wanted and data[1] != ERROR_TYPE:
            version, xid, reply = decode(data)
            name = reply.__struct_fields__[0]
            data = encode(replace(reply, **{name: tuple(filter(is_wanted, getattr(reply, name)))}), version, xid)
        call.out(call.format(data, 1))
