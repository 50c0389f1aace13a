"""Runs a function in a fork of the process, which undoes everything that it does to the lab."""

from __future__ import annotations

import gc
import os
import pickle
import signal
import traceback

LIMIT_S = 120
"""The CPU time of one fork."""


class Crash(Exception):
    pass


def in_fork(function, *arguments, limit_s=LIMIT_S):
    reader, writer = os.pipe()
    if not (child := os.fork()):
        try:
            gc.disable()
            signal.setitimer(signal.ITIMER_PROF, limit_s)
            try:
                result = function(*arguments)
            except Exception:
                result = Crash(traceback.format_exc())
            with open(writer, "wb") as pipe:
                pickle.dump(result, pipe)
        finally:
            os._exit(0)
    os.close(writer)
    with open(reader, "rb") as pipe:
        data = pipe.read()
    os.waitpid(child, 0)
    result = (
        pickle.loads(data)
        if data
        else Crash(f"the fork has ended without a result; its limit was {limit_s} s of CPU time")
    )
    if isinstance(result, Crash):
        raise result
    return result
