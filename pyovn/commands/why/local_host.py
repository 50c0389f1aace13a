"""The facts about the machine on which `pyovn why` runs: its switch's interfaces, and the faults of `pyovn doctor`."""

from __future__ import annotations

from pyovn.cli.client import CommandError, ServerError, Unreachable
from pyovn.core.number import whole_number
from pyovn.core.paths import default_ovs_db
from pyovn.core.role import reach_packages

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.commands.call import Call
    from pyovn.diagnostics.engine.explain.result import Answer
    from pyovn.diagnostics.tools.doctor.path import LocalFault

INTERFACE_COLUMNS = (
    "name",
    "external_ids",
    "error",
    "mtu",
    "options",
    "status",
    "bfd_status",
    "ingress_policing_rate",
    "ingress_policing_burst",
    "ingress_policing_kpkts_rate",
)


class LocalHost:
    """This machine. It is examined at most once, when its faults are first needed."""

    def __init__(self, call: Call, interfaces: list[dict[str, object]]) -> None:
        self._call = call
        self.interfaces = interfaces
        """The Interface rows of the local switch; empty if there is none."""
        self._known_faults: list[LocalFault] | None = None

    @staticmethod
    def read(call: Call) -> LocalHost:
        return LocalHost(call, _read_interfaces(call))

    def assume_healthy(self) -> None:
        self._known_faults = []

    def has_faults(self) -> bool:
        return bool(self._faults())

    def add_faults(self, answer: Answer) -> Answer:
        if not self.has_faults():
            return answer
        from pyovn.diagnostics.tools.doctor.path import with_faults

        return with_faults(answer, self._faults())

    def _faults(self) -> list[LocalFault]:
        if self._known_faults is None:
            self._known_faults = self._examine()
        return self._known_faults

    def _examine(self) -> list[LocalFault]:
        call = self._call
        if "no-hosts" in call.options or not call.host.can_be_examined():
            return []
        reach_packages()
        from pyovn.diagnostics.tools.doctor.path import local_faults

        system = call.host.system()
        try:
            return list(local_faults(call.databases.node_for_question(system), as_host=bool(self.interfaces)))
        finally:
            system.close()


def _read_interfaces(call: Call) -> list[dict[str, object]]:
    """The Interface rows of the local switch. A tunnel is given the MTU of the device by which its packets leave."""
    if "no-hosts" in call.options:
        return []
    remote = default_ovs_db(call.env)
    if call.host.is_hung(remote):
        call.err.write(
            "pyovn why: the database of this host's switch does not answer, so the host is not examined; "
            "run pyovn doctor\n"
        )
        return []
    try:
        database = call.databases.open("Open_vSwitch", remote)
        (interfaces,) = database.fetch("Interface", [[]], INTERFACE_COLUMNS)
    except Unreachable, ServerError:
        return []

    for interface in interfaces:
        if "remote_ip" in interface["options"]:
            device = interface["status"].get("tunnel_egress_iface", "")
            interface["mtu"] = _device_mtu(call, device)
    return interfaces


def _device_mtu(call: Call, device: str) -> int:
    """0 if it is not known."""
    if not device or "/" in device:
        return 0
    try:
        text = call.host.read(f"/sys/class/net/{device}/mtu")
    except CommandError:
        return 0
    return whole_number(text.strip())
