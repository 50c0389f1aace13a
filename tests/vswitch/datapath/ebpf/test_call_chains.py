"""Checks the call chains of the eBPF programs against the depth and stack limits of Linux 6.1, which are stricter than
on the kernels where most tests run.
"""

from functools import cache

import pytest

from pyovn.ebpf.compiler import _translate
from pyovn.ebpf.operations import Function, allocate
from pyovn.vswitch.datapath.ebpf.program import guard, programs, upkeep

MAX_FRAMES = 8
MAX_STACK = 512
FRAME_UNIT = 32


@cache
def chains(function):
    """The deepest call chain from a function, and the chain with the most stack, each as (function name, stack bytes)
    pairs.
    """
    size = max(function.stack, -min(allocate(function).values()), 1)
    frame = function.name, -(-size // FRAME_UNIT) * FRAME_UNIT
    below = [chain for op in function.ops if isinstance(op.label, Function) for chain in chains(op.label)] or [()]
    return (frame, *max(below, key=len)), (frame, *max(below, key=stack_of))


def stack_of(chain):
    return sum(size for _, size in chain)


@pytest.mark.parametrize("program", [programs.receive, upkeep.upkeep, guard.guard])
def test_ebpf_call_chains_fit_the_depth_and_stack_limits_of_linux_6_1(program):
    deepest, largest = chains(_translate(program, 0))
    assert len(deepest) <= MAX_FRAMES, deepest
    assert stack_of(largest) <= MAX_STACK, largest
