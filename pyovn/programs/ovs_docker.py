"""The entry point of `ovs-docker`."""

from __future__ import annotations

import os
import shutil
import sys

from pyovn.cli.client import CommandError
from pyovn.cli.containers import ovs_docker
from pyovn.command_io.container_host import ThisHost
from pyovn.command_io.ending import entry_point
from pyovn.services import commands


def namespace_of(container: str) -> str:
    """The file of a running container's network namespace, from Docker, or from podman where there is no Docker."""
    engine = shutil.which("docker") or shutil.which("podman")
    if engine is None:
        raise CommandError("neither docker nor podman is installed")
    try:
        pid = commands.run(engine, "inspect", "--format={{.State.Pid}}", "--", container).strip()
    except commands.ServiceError as error:
        raise CommandError(str(error)) from None
    if not pid.isdigit() or pid == "0":
        raise CommandError(f"container {container} does not run")
    return f"/proc/{pid}/ns/net"


@entry_point
def main() -> int:
    return ovs_docker.run(
        sys.argv[1:], ovs_docker.Docker(ThisHost(os.environ), os.environ, namespace_of), out=sys.stdout, err=sys.stderr
    )


if __name__ == "__main__":
    sys.exit(main())
