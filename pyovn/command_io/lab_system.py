"""Access to a host of a served lab from a shell beside it."""

from __future__ import annotations

import os
from typing import NoReturn

from pyovn.command_io.lab_shell import lab_directory
from pyovn.command_io.local_system import LocalSystem
from pyovn.diagnostics.tools.doctor.system import CannotCheck


class LabSystem(LocalSystem):
    """A `System` that has the sockets of a simulated host, and none of this machine's devices, files and processes."""

    def exists(self, path: str) -> bool:
        is_in_lab = os.path.abspath(path).startswith(os.path.join(os.path.abspath(lab_directory()), ""))
        return is_in_lab and super().exists(path)

    def _refuse(self, *arguments: object, **keywords: object) -> NoReturn:
        raise CannotCheck("the host is simulated, so only its daemons can be asked")

    command_line = run = run_together = read = certificate_end = common_name = capture = moved_mtu = other_end = _refuse
