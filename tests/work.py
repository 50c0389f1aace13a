"""Measures the work of a call in lines or function calls, which unlike time do not depend on the machine's load."""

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


def calls_of(work):
    """Run `work` and count its function calls, including calls of built-in functions."""
    events = []
    sys.setprofile(lambda frame, event, argument: events.append(event))
    try:
        work()
    finally:
        sys.setprofile(None)
    return events.count("call") + events.count("c_call")
