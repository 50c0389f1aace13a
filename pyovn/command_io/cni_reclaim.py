"""`ovn-cni reclaim`: finds the northbound databases in the runtime's configuration files, and reclaims this host's
ports in each.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping, Sequence
from contextlib import closing

from pyovn.cli.containers.errors import INVALID_CONFIG, IO_FAILURE, CniError
from pyovn.cli.containers.plugin import CONFIGURATIONS, Plugin
from pyovn.cli.containers.request import MAX_BYTES, Request, decode
from pyovn.cli.containers.wiring import FAILURES, as_cni_error

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.cli.containers.host import Host

SUFFIXES = (".conflist", ".conf", ".json")
"""The file name suffixes of the network configurations that container runtimes read."""


def run(words: Sequence[str], env: Mapping[str, str], host: Host) -> int:
    """Run `ovn-cni reclaim`; returns the exit status.

    All files are read before anything is changed. If one database fails, the others are still processed.
    """
    try:
        requests = _requests(words, env)
    except CniError as error:
        return _report(error)
    status = 0
    for request in requests:
        try:
            with closing(Plugin(request, host, env)) as plugin:
                sys.stdout.writelines(f"{port}\n" for port in plugin.reclaim())
        except FAILURES as error:
            status = _report(as_cni_error(error))
    return status


def _report(error: CniError) -> int:
    sys.stderr.write(f"ovn-cni: {error}\n")
    return 1


def _requests(words: Sequence[str], env: Mapping[str, str]) -> list[Request]:
    """Parse the command line and read the configuration files; returns one request for each northbound database."""
    command, *paths = words
    for word in words:
        if command != "reclaim" or word.startswith("-"):
            raise CniError(
                INVALID_CONFIG,
                f"unknown {'option' if word.startswith('-') else 'command'} {word!r} (use --help for help)",
            )
    paths = paths or [CONFIGURATIONS]
    try:
        found = {
            remotes: request
            for path in paths
            for file in _files(path)
            for remotes, request in _requests_in(file, env).items()
        }
    except OSError as error:
        raise CniError(IO_FAILURE, f"{error.filename}: {error.strerror}") from None
    if not found:
        raise CniError(INVALID_CONFIG, f'no network in {", ".join(paths)} has a plugin of the type "ovn-cni"')
    return list(found.values())


def _files(path: str) -> list[str]:
    return (
        [os.path.join(path, name) for name in sorted(os.listdir(path)) if name.endswith(SUFFIXES)]
        if os.path.isdir(path)
        else [path]
    )


def _requests_in(file: str, env: Mapping[str, str]) -> dict[str, Request]:
    """The requests in a file, keyed by the remotes of their northbound database."""
    with open(file, "rb") as opened:
        data = opened.read(MAX_BYTES + 1)
    try:
        config = decode(data)
        plugins = config["plugins"] if isinstance(config.get("plugins"), list) else [config]
        requests = [Request(env, each) for each in plugins if isinstance(each, dict) and each.get("type") == "ovn-cni"]
        return {request.northbound[0]: request for request in requests}
    except CniError as error:
        raise CniError(error.code, f"{file}: {error}") from None
