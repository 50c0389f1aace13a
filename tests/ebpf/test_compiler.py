"""Random eBPF programs give the same results in the kernel and under CPython.

`PYOVN_SEEDS` sets the number of programs.
"""

import os
import random
import runpy
from contextlib import closing

import pytest

from pyovn.ebpf.compiler import CompileError, compile_program
from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.bpf_loader import Maps

HEAD = """
from typing import Annotated
from pyovn.ebpf.language import *

class Frame(Context):
    kernel_name = "__sk_buff"
    length: u32

class Data(Struct):
    words: Annotated[list[i64], 4]
    a: u32
    b: be32
    c: u16
    d: be16
    e: u8

DATA = Array("data", Data, 1)
"""
LINE = HEAD.count("\n") + 2
"""The line number of the first statement of a function that follows `HEAD`."""
MAIN = """
def compute(data):
    data.words[0] = f2(data, data.words[0], data.words[1], data.a, data.e)

def main(frame: Frame) -> int:
    compute(DATA[0])
    return 0
"""
FAILED = 2


class Author:
    """Generates the source of the random function `f<level>`, which may call the function of the level below."""

    def __init__(self, dice: random.Random, level: int) -> None:
        self.dice, self.level, self.names = dice, level, ["p", "q", "r", "s"]

    def place(self) -> str:
        name = self.dice.choice(self.names)
        return self.dice.choice([name, name, f"data.{self.dice.choice('abcde')}", f"data.words[{name} & 3]"])

    def condition(self) -> str:
        one, other = (
            f"{self.number(1)} {self.dice.choice(['<', '<=', '==', '!=', '>', '>=', '&'])} {self.number(0)}"
            for _ in range(2)
        )
        low, name, high = self.number(0), self.dice.choice(self.names), self.number(0)
        others = f"{low} <= {name} < {high}", f"{name} not in ({low}, {high})"
        return self.dice.choice([*others, one, f"{one} and not {other}", f"not ({one} or {other})"])

    def number(self, depth: int) -> str:
        if not depth:
            return (
                self.place()
                if self.dice.random() < 0.8
                else f"({self.dice.choice([0, 1, -1, 2**31, -(2**31), 2**32 - 1, 2**62])})"
            )
        x, y = self.number(depth - 1), self.number(self.dice.randrange(depth))
        forms = [f"wrap({x} {op} {y})" for op in "+-*&|^"] + [x, f"(~{x})", f"({x} if {y} & 1 else {self.place()})"]
        forms += [f"wrap({x} {op} ({y} & 63))" for op in ("<<", ">>")] + [
            f"(({x} & 0xFFFFF) {op} ({y} & 255 | 1))" for op in ("%", "//")
        ]
        return self.dice.choice([*forms, f"min({x}, {y})", f"max({x}, {y})", f"swap16({x})"])

    def block(self, depth: int, in_loop: bool) -> list[str]:
        lines = []
        for _ in range(2):
            match self.dice.randrange(7 if depth else 4):
                case 0 | 1 if self.level and depth:
                    lines += [
                        f"{self.place()} ^= f{self.level - 1}(data, {', '.join(self.dice.sample(self.names, 4))})"
                    ]
                case 2:
                    lines += [
                        (
                            f"if {self.condition()}: "
                            f"{self.dice.choice(['break', 'continue']) if in_loop else 'return ' + self.place()}"
                        )
                    ]
                case 4 | 5:
                    lines += [
                        f"if {self.condition()}:",
                        *self.block(depth - 1, in_loop),
                        "else:",
                        *self.block(depth - 1, in_loop),
                    ]
                case 6:
                    lines += [f"for {self.dice.choice(self.names)} in range(2):", *self.block(0, True)]
                case _:
                    lines += [f"{self.place()} = {self.number(2)}"]
        return ["    " + line for line in lines]

    def function(self) -> str:
        lines = [
            self.dice.choice(["@separate", ""]),
            f"def f{self.level}(data: Data, p: int, q: int, r: int, s: int) -> int:",
        ]
        for name in "tuvw":
            lines.append(f"    {name} = {self.number(self.dice.randrange(2))}")
            self.names.append(name)
        return "\n".join([*lines, *self.block(2, False), f"    return {' ^ '.join(self.names)}\n"])


@pytest.fixture
def maps():
    with closing(Maps("test_")) as made:
        try:
            os.close(bpf.create_map(bpf.ARRAY, 4, 8, 1, "test").descriptor)
        except bpf.BpfError as error:
            pytest.skip(f"needs bpf(2): {error}")
        yield made


def module_of(source, folder):
    (folder / "source.py").write_text(HEAD + source)
    return runpy.run_path(str(folder / "source.py"))


@pytest.mark.parametrize("seed", range(int(os.environ.get("PYOVN_SEEDS", "30"))))
def test_random_programs_compute_the_same_in_ebpf_as_in_cpython(seed, maps, tmp_path):
    dice = random.Random(seed)
    module = module_of("".join(Author(dice, level).function() for level in range(3)) + MAIN, tmp_path)
    program, shared = maps.load(compile_program(module["main"], FAILED)), maps.array(module["DATA"])
    for _ in range(20):
        shared[0] = data = module["Data"].from_buffer_copy(dice.randbytes(48))
        module["compute"](data)
        assert (bpf.test_run(program, bytes(64)).verdict, bytes(shared[0])) == (0, bytes(data))
    os.close(program)


@pytest.mark.parametrize("element", ["DATA[frame.length].a", "DATA[0].words[frame.length]", "below(frame.length, 14)"])
def test_index_out_of_range_returns_the_failure_verdict(element, maps, tmp_path):
    module = module_of(f"def main(frame: Frame):\n    return {element} & 1", tmp_path)
    program = maps.load(compile_program(module["main"], FAILED))
    assert bpf.test_run(program, bytes(64)).verdict == FAILED
    os.close(program)


@pytest.mark.parametrize(("count", "verdict"), [(4, 10), (5, FAILED)])
def test_loop_past_the_end_of_an_array_returns_the_failure_verdict(count, verdict, maps, tmp_path):
    loop = f"for at in range({count}):\n        DATA[0].words[at] = at + 1\n        total += DATA[0].words[at]"
    module = module_of(f"def main(frame: Frame):\n    total = 0\n    {loop}\n    return total", tmp_path)
    program = maps.load(compile_program(module["main"], FAILED))
    assert bpf.test_run(program, bytes(64)).verdict == verdict
    os.close(program)


@pytest.mark.parametrize(
    "line",
    [
        "while frame.length: pass",
        "x = [1]",
        "x = frame.length or 2",
        "x = frame.length / 2",
        "print(1)",
        "frame.no = 1",
    ],
)
def test_unsupported_syntax_is_refused_with_its_line(line, tmp_path):
    with pytest.raises(CompileError, match=rf"source\.py:{LINE}"):
        compile_program(module_of(f"def main(frame: Frame):\n    {line}", tmp_path)["main"], FAILED)


def test_verifier_error_names_the_source_line(maps, tmp_path):
    source = "def main(frame: Frame):\n    return TABLE.get(Data()).a\nTABLE = Hash('table', Data, Data, 1)"
    with pytest.raises(bpf.BpfError, match=rf"source\.py:{LINE}"):
        maps.load(compile_program(module_of(source, tmp_path)["main"], FAILED))
