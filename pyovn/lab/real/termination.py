"""Turns the signals that end a served lab into an exception, so that the lab removes its files."""

from __future__ import annotations

import signal


class Terminated(BaseException):
    """A signal has ended the lab. This is no `Exception`, so that it also interrupts a running line."""


def raise_on_termination() -> None:
    """From now on, SIGTERM and SIGHUP raise `Terminated`."""

    def terminate(number: int, frame: object) -> None:
        signal.signal(number, signal.SIG_IGN)
        raise Terminated

    for number in (signal.SIGTERM, signal.SIGHUP):
        # Leave a signal alone that the caller ignores, as nohup does.
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, terminate)
