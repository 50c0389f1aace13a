"""Measures the work of a call in executed lines, which unlike time does not depend on the machine's load."""

import sys


def lines_run(call):
    """The number of lines of Python that a call runs; each round of a loop counts."""
    count = 0

    def trace(frame, event, argument):
        nonlocal count
        count += event == "line"
        return trace

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        call()
    finally:
        sys.settrace(before)
    return count
