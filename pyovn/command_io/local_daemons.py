"""Sends management commands to the local daemons, for a command that polls them."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress

from pyovn.cli.client import CommandError
from pyovn.command_io.appctl import AppctlError, socket_of
from pyovn.command_io.blocking import BlockingClient, CallError, ConnectError, connect

PATIENCE_S = 5.0
RECHECK_S = 0.01


class LocalDaemons:
    """After a time-out, further commands to that daemon fail at once, until it has answered or exited."""

    def __init__(self) -> None:
        self._pending: dict[str, tuple[BlockingClient, int]] = {}
        """The connection and the id of each daemon's unanswered request."""

    def ask(self, daemon: str, words: Sequence[str]) -> str:
        try:
            if daemon in self._pending:
                with suppress(CallError, ConnectError):
                    self._reply(daemon, RECHECK_S)
            client = connect(f"unix:{socket_of(f'{daemon[:3]}-appctl', daemon, os.environ)}")
            self._pending[daemon] = client, client.ask(words[0], list(words[1:]))
            return self._reply(daemon, PATIENCE_S)
        except CallError as error:
            is_foreign = "not a valid command" in str(error.error)
            raise CommandError(
                f"{daemon} is upstream's, and lacks this command"
                if is_foreign
                else f"{daemon}: {str(error.error).strip()}"
            ) from None
        except (AppctlError, ConnectError, TimeoutError) as error:
            raise CommandError(f"{daemon} does not answer: {error}") from None

    def _reply(self, daemon: str, timeout_s: float) -> str:
        client, request = self._pending.pop(daemon)
        try:
            return str(client.answer(request, timeout_s))
        except TimeoutError:
            self._pending[daemon] = client, request
            raise
        finally:
            if daemon not in self._pending:
                client.close()
