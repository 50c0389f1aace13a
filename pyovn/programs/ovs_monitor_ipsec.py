"""`ovs-monitor-ipsec`: configures strongSwan to encrypt tunnels."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Sequence
from functools import cache

from pyovn.cli.options import Option
from pyovn.command_io.ending import entry_point
from pyovn.core.machine import NEVER
from pyovn.core.management import IPSEC_FAILURE, IPSEC_PROBLEMS, CommandError
from pyovn.core.number import whole_number
from pyovn.core.paths import default_ovs_db
from pyovn.daemons.process import ProgramError
from pyovn.daemons.real.program import Process, Program, run_program
from pyovn.ovsdb.client.copy import Interest
from pyovn.ovsdb.store import Store
from pyovn.runtime.certificates import read_host_name
from pyovn.runtime.strongswan import StrongSwan, StrongSwanError
from pyovn.schemas import vswitch
from pyovn.schemas.vswitch_settings import InterfaceOptions, SwitchSettings
from pyovn.vswitch.ipsec.swanctl_conf import PREFIX, Configuration, configuration, is_mark
from pyovn.vswitch.ipsec.tunnels import IN_UDP, Pem, Tunnel, tunnel_of

OPTIONS = (
    Option("ike-daemon", "required", help="strongswan; no other is supported"),
    Option(
        "root-prefix", "required", help="the directory that contains strongSwan's etc/swanctl and var/run, instead of /"
    ),
    Option("command-timeout", "required", help="seconds for each call of swanctl (default: 120)"),
)
CHECK_S, RETRY_S = 15.0, 2.0
"""`CHECK_S` is the interval at which certificates are reread and strongSwan's connections are checked; `RETRY_S`
replaces it after a failure.
"""

log = logging.getLogger("ovs_monitor_ipsec")


class Monitor:
    """A task that keeps strongSwan's configuration in sync with the tunnels in the database."""

    def __init__(self, process: Process, store: Store, strongswan: StrongSwan) -> None:
        self._process = process
        self._store = store
        self._strongswan = strongswan
        self._tunnels: list[Tunnel] = []
        self._other_config: dict[str, str] = {}
        self._applied: Configuration | None = None
        self._problems: set[str] = set()
        self._check_at = 0.0

    def turn(self, now: float) -> bool:
        if self._store.synced and (self._store.take_changes() or now >= self._check_at):
            self._check_at = now + (CHECK_S if self._follow() else RETRY_S)
        return False

    def due(self) -> float:
        return self._check_at if self._store.synced else NEVER

    def _follow(self) -> bool:
        """Apply the database's tunnels to strongSwan, and log new problems; returns whether strongSwan has accepted the
        configuration.
        """
        self._other_config = next((row.other_config for row in self._store.rows(vswitch.OpenvSwitch).values()), {})
        rows = sorted(self._store.rows(vswitch.Interface).values(), key=lambda row: row.name)
        read = cache(self._read)
        self._tunnels = [tunnel for row in rows if (tunnel := tunnel_of(row, self._other_config, read))]
        problems = set(self._mistakes())
        try:
            self._apply(configuration(self._tunnels, SwitchSettings.ipsec_skb_mark(self._other_config)))
        except StrongSwanError as error:
            problems.add(f"{IPSEC_FAILURE}: {error}")
        for problem in sorted(problems - self._problems):
            log.error("%s", problem)
        self._problems = problems
        return self._applied is not None

    def _mistakes(self) -> Iterator[str]:
        if (mark := SwitchSettings.ipsec_skb_mark(self._other_config)) and not is_mark(mark):
            yield f"other_config:ipsec_skb_mark={mark!r} is not VALUE/MASK, and has no effect"
        for tunnel in self._tunnels:
            if tunnel.problem:
                state = "is blocked" if tunnel.remote_ip else "cannot be encrypted"
                yield f"tunnel {tunnel.row.name} {state}: {tunnel.problem}"
            unknown = (key for key in tunnel.row.options if key.startswith("ipsec_") and key not in IN_UDP)
            yield from (f"tunnel {tunnel.row.name}: options:{key} is not supported" for key in unknown)

    def _read(self, path: str) -> Pem:
        try:
            text = self._process.read_text(path)
            if "-----BEGIN " not in text:
                raise ValueError(f"{path} is not in PEM format")
            return Pem(text, read_host_name(path) if "-----BEGIN CERTIFICATE" in text else "")
        except OSError as error:
            raise ValueError(f"{path}: {error.strerror}" if error.strerror else str(error)) from None

    def _apply(self, wanted: Configuration) -> None:
        """Configure strongSwan. Connections are also reloaded if a restarted IKE daemon has lost them."""
        before, self._applied = self._applied, None
        if wanted != before or not self._strongswan.loaded().issuperset(wanted.connections.values()):
            self._strongswan.write(wanted.files)
            self._strongswan.load()
            log.info("loaded %d tunnels into strongSwan", len(wanted.connections))
        self._applied = wanted

    def refresh(self) -> str:
        self._applied = None
        if not (self._store.synced and self._follow()):
            raise CommandError("; ".join(sorted(self._problems)) or "there is no connection to the database")
        return ""

    def problems(self) -> str:
        """The problems that the last check has found, one on each line."""
        return "".join(f"{problem}\n" for problem in sorted(self._problems))

    def leave(self, words: Sequence[str]) -> str:
        """The command `exit [--no-cleanup]`."""
        if list(words) not in ([], ["--no-cleanup"]):
            raise CommandError(f"unrecognized argument {words[0]}")
        self._process.exit()
        self._store.take_changes()
        self._check_at = NEVER
        if not words:
            self._apply(configuration(()))
        return ""

    def show(self) -> str:
        if not self._tunnels:
            return "No tunnels configured with IPsec"
        policies = self._strongswan.selectors("policy")
        states = self._strongswan.selectors("state")
        active = self._strongswan.active()
        lines = []
        for tunnel in self._tunnels:
            connection = self._applied.connections.get(tunnel.row.name) if self._applied else None
            peer = f" {tunnel.remote_ip}/"
            if tunnel.problem:
                state = f"INVALID: {tunnel.problem}"
            elif connection:
                state = "CONFIGURED"
            else:
                state = "INIT"
            lines += [f"Interface name: {tunnel.row.name} ({state})", *self._settings(tunnel)]
            lines += ["Kernel policies installed:", *(f"  {line}" for line in policies if peer in line)]
            lines += ["Kernel security associations installed:", *(f"  {line}" for line in states if peer in line)]
            lines += [
                "IPsec connections that are active:",
                *(f"  {line}" for line in active.get(connection or "", ())),
                "",
            ]
        return "".join(f"{line}\n" for line in lines)

    def _settings(self, tunnel: Tunnel) -> Iterator[str]:
        options = tunnel.row.options
        other = self._other_config
        credentials = tunnel.credentials
        values = {
            "Tunnel Type": tunnel.row.type,
            "Local IP": tunnel.local_ip,
            "Remote IP": tunnel.remote_ip,
            "SKB mark": SwitchSettings.ipsec_skb_mark(other),
            "Local cert": SwitchSettings.certificate(other),
            "Local name": credentials and credentials.certificate and credentials.certificate.name,
            "Local key": SwitchSettings.private_key(other),
            "Remote cert": InterfaceOptions.remote_cert(options),
            "Remote name": credentials and credentials.remote_name,
            "CA cert": SwitchSettings.ca_cert(other),
            "PSK": InterfaceOptions.psk(options) and "(not shown)",
        }
        return (f"  {key + ':':15} {value or None}" for key, value in values.items())


def setup(process: Process) -> Monitor:
    """Connect to the host's database, and register the commands."""
    options = process.options
    if (daemon := options.last("ike-daemon", "strongswan")) != "strongswan":
        raise ProgramError(f"--ike-daemon={daemon} is not supported: use strongswan")
    if (timeout_s := whole_number(options.last("command-timeout", "120"))) <= 0:
        raise ProgramError("--command-timeout must be a number of seconds")
    root = options.last("root-prefix", "")
    strongswan = StrongSwan(root and process.absolute(root), PREFIX, timeout_s)
    tables = {
        vswitch.OpenvSwitch: Interest(columns=("other_config",)),
        vswitch.Interface: Interest(columns=("name", "type", "options")),
    }
    store = process.replica(
        vswitch, options.operands[0] if options.operands else default_ovs_db(process.env), tables=tables
    )
    monitor = Monitor(process, store, strongswan)
    process.loop.add(monitor)
    answers: dict[str, Callable[[list[str]], str]] = {
        "tunnels/show": lambda _: monitor.show(),
        IPSEC_PROBLEMS: lambda _: monitor.problems(),
        "refresh": lambda _: monitor.refresh(),
        "ipsec/status": lambda _: "\n".join(line for lines in strongswan.active().values() for line in lines),
        "xfrm/policies": lambda _: "\n".join(strongswan.selectors("policy")),
        "xfrm/state": lambda _: "\n".join(strongswan.selectors("state")),
    }
    for name, answer in answers.items():
        process.commands.register(name, _refusing(answer))
    process.commands.register("exit", _refusing(monitor.leave), max_args=1, usage="[--no-cleanup]")
    return monitor


def _refusing(answer: Callable[[list[str]], str]) -> Callable[[list[str]], str]:
    def command(words: list[str]) -> str:
        try:
            return answer(words)
        except StrongSwanError as error:
            raise CommandError(str(error)) from None

    return command


PROGRAM = Program("ovs-monitor-ipsec", "configures strongSwan to encrypt tunnels", setup, OPTIONS, "[DATABASE]", 1)


@entry_point
def main(argv: Sequence[str] | None = None) -> int:
    return run_program(PROGRAM, argv)


if __name__ == "__main__":
    raise SystemExit(main())
