"""The options `--record` and `--replay`; the default directory is the current one."""

from __future__ import annotations

from pyovn.cli.options import Options
from pyovn.runtime.io.replay import Player, Recorder, TapeError


def tape_of(options: Options) -> Recorder | Player | None:
    """The recorder for --record, the player for --replay, or None."""
    if "record" in options and "replay" in options:
        raise TapeError("--record and --replay are mutually exclusive")
    if "record" in options:
        return Recorder(options.last("record", "."))
    return Player(options.last("replay", ".")) if "replay" in options else None
