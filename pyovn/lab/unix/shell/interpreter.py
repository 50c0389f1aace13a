"""A host's shell, which runs command lines in simulated time, without processes.

It implements sh(1) and the common extensions of bash(1).
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator, Mapping, Set
from contextlib import contextmanager
from dataclasses import replace
from difflib import get_close_matches
from functools import partial
from posixpath import basename

from pyovn.lab.files import FileError, Files
from pyovn.lab.unix.shell.arguments import ToolError
from pyovn.lab.unix.shell.expansion import Expansion
from pyovn.lab.unix.shell.jobs import Jobs
from pyovn.lab.unix.shell.outcome import Outcome, Program, TooMuch, both
from pyovn.lab.unix.shell.parser import parse
from pyovn.lab.unix.shell.streams import Left, Redirected, Streams
from pyovn.lab.unix.shell.tree import (
    Background,
    Case,
    CommandGroup,
    For,
    Function,
    If,
    Node,
    Pipeline,
    Redirect,
    Sequence,
    Simple,
    While,
)
from pyovn.lab.unix.shell.variables import Variables

NO_SUCH_PROGRAM = 127
MAX_COMMANDS = 10_000
MAX_OUTPUT = 16_000_000
VARIABLES = {
    "?": "0",
    "#": "0",
    "$": "1000",
    "0": "sh",
    "HOME": "/root",
    "USER": "root",
    "PATH": "/usr/sbin:/usr/bin",
    "PWD": "/root",
}
DECLARERS = ("declare", "export", "local", "readonly")
_DECLARED = re.compile(r"([A-Za-z_]\w*)=(.*)", re.DOTALL)


Builtin = Callable[["Interpreter", list[str], Streams], int]
"""A command that uses or changes the shell's state. It is called with the shell, the arguments and the streams, and
returns the exit status.
"""


class Interpreter:
    """Runs parsed shell scripts, and holds the host's programs, files and shell variables."""

    def __init__(self, builtins: Mapping[str, Builtin], now: Callable[[], float]) -> None:
        self.now = now
        self.clock_offset_s = 0.0
        """How far the machine's wall clock is ahead of `now`. `date -s` changes it."""
        self.builtins = builtins
        self.jobs = Jobs()
        self.programs: dict[str, Program] = {}
        self.functions: dict[str, Node] = {}
        self.files = Files()
        self.exported: set[str] = set()
        self.entered: list[str] = []
        """The namespace of each interactive shell that was opened and not exited yet, the innermost last."""
        self.expansion = Expansion(self._output, self.files.matching, Variables(VARIABLES))
        self.frames: list[dict[str, dict[str, str]]] = []
        """For each running function, the outer values that its local variables shadow."""
        self.at_exit = ""
        """The commands of `trap … EXIT`."""
        self.loops = 0
        """The number of loops around the running command."""
        self._is_tested = False
        """Whether the running command is part of a condition, where `set -e` does not apply."""
        self._streams = Streams()
        self._substituted = 0
        """The exit status of the latest `$(…)`."""
        self._commands = self._printed = self._running = 0
        self._absent = ""
        self._answered: bool | None = None

    @property
    def variables(self) -> Variables:
        return self.expansion.variables

    @property
    def environment(self) -> dict[str, str]:
        """The exported variables."""
        return {name: self.variables[name] for name in sorted(self.exported & self.variables.keys())}

    def run(self, line: str) -> Outcome:
        """Run a command line or a script as if it was typed. A syntax error produces one message on stderr."""
        return self.run_in(self.entered[-1] if self.entered else "", line)

    def run_in(self, namespace: str, line: str, stdin: str = "") -> Outcome:
        """Run a script in a namespace."""
        return self._collect(partial(self._typed, line), namespace, stdin)

    def _typed(self, line: str, streams: Streams) -> int:
        """Run a typed line.

        Shell options persist across lines until the shell exits. After an exit, the next line runs with default options
        but with the same variables and functions.
        """
        try:
            return self.execute(parse(line), streams)
        except Left as left:
            self.expansion.options.clear()
            return self._exit(left.status, streams)

    def call(self, words: list[str], namespace: str = "", stdin: str = "") -> Outcome:
        """Run one program in a namespace."""
        return self._collect(lambda streams: self.invoke(words, streams), namespace, stdin)

    def _collect(self, work: Callable[[Streams], int], namespace: str, stdin: str) -> Outcome:
        streams = Streams(namespace, stdin.splitlines(keepends=True))
        if not self._running:
            self._commands = 0
            self._printed = 0
            self._absent = ""
            self._answered = None
        self._running += 1
        try:
            status = work(streams)
        except Left as left:
            status = left.status
        except (TooMuch, RecursionError) as error:
            if self._running > 1:
                raise
            streams.err.append(
                f"sh: stopped: {error if isinstance(error, TooMuch) else 'commands call each other without end'}\n"
            )
            status = 1
        except ValueError as error:
            streams.err.append(f"sh: {error}\n")
            status = 2
            self._absent = self._absent or (error.absent if isinstance(error, ToolError) else "")
        finally:
            self._running -= 1
        self.variables["?"] = str(status)
        return Outcome("".join(streams.out), "".join(streams.err), status, self._absent, self._answered)

    def _output(self, script: str) -> str:
        """The result of the command substitution `$(SCRIPT)`."""
        inner = replace(self._streams, out=[])
        self._substituted = self._run_in_subshell(parse(script), inner, without={"errexit"})
        return "".join(inner.out)

    def execute(self, node: Node, streams: Streams) -> int:
        """Run a part of a script; returns the exit status."""
        self._streams = streams
        match node:
            case Simple():
                status = self._simple(node, streams)
            case Sequence(steps):
                status = self._sequence(steps, streams)
            case Pipeline():
                status = self._pipeline(node, streams)
            case CommandGroup():
                status = self._group(node, streams)
            case Background(command):
                status = self._background(command, streams)
            case If():
                status = self._if(node, streams)
            case For() | While():
                status = self._loop(node, streams)
            case Case():
                status = self._case(node, streams)
            case Function(name, body):
                self.functions[name] = body
                status = 0
        self.variables["?"] = str(status)
        if status and "errexit" in self.expansion.options and not self._is_tested and _can_fail(node):
            raise Left("exit", status)
        return status

    def _tested(self, node: Node, streams: Streams) -> int:
        """Run a command as a condition, so that `set -e` does not apply."""
        outer, self._is_tested = self._is_tested, True
        try:
            return self.execute(node, streams)
        finally:
            self._is_tested = outer

    def _sequence(self, steps: tuple[tuple[str, Node], ...], streams: Streams) -> int:
        status = 0
        for (joined, step), following in zip(steps, [*(joined for joined, _ in steps[1:]), ";"]):
            if joined == ";" or (joined == "&&") == (status == 0):
                status = (self.execute if following == ";" else self._tested)(step, streams)
        return status

    def _pipeline(self, node: Pipeline, streams: Streams) -> int:
        if node.negated:
            return int(not self._tested(Pipeline(node.commands) if node.commands[1:] else node.commands[0], streams))
        status = 0
        stdin = streams.stdin
        for command in node.commands:
            last = command is node.commands[-1]
            inner = replace(streams, stdin=stdin, out=streams.out if last else [])
            status = self._run_in_subshell(command, inner) or (status if "pipefail" in self.expansion.options else 0)
            stdin = "".join(inner.out).splitlines(keepends=True) if not last else []
        return status

    def _background(self, node: Node, streams: Streams) -> int:
        """Run `COMMAND &`.

        Servers, captures and pings become jobs; any other command finishes before the next one begins.
        """
        outer, self.jobs.in_background = self.jobs.in_background, True
        try:
            status = self._run_in_subshell(node, streams)
        finally:
            self.jobs.in_background = outer
        self.variables["!"] = str(self.jobs.running[-1].pid) if self.jobs.running else ""
        return status

    @contextmanager
    def subshell(self) -> Iterator[None]:
        """Run a block as a subshell: its changes to variables, functions, options, traps and the current directory are
        discarded.
        """
        expansion = self.expansion
        variables = dict(self.variables)
        associative = set(self.variables.associative)
        sets = set(self.exported), set(self.variables.readonly), set(expansion.options)
        outer = dict(self.functions), self.files.here, self._streams, self.at_exit, self.frames, expansion.arguments
        self.at_exit, self.frames = "", [dict(frame) for frame in self.frames]
        try:
            yield
        finally:
            self.variables.clear()
            self.variables.update(variables)
            self.variables.associative = associative
            self.exported, self.variables.readonly, expansion.options = sets
            self.functions, self.files.here, self._streams, self.at_exit, self.frames, expansion.arguments = outer

    def _run_in_subshell(self, node: Node, streams: Streams, without: Set[str] = frozenset()) -> int:
        """Run a command in a subshell in which the shell options in `without` are off."""
        with self.subshell():
            self.expansion.options -= without
            try:
                status = self.execute(node, streams)
            except Left as left:
                status = left.status
            return self._exit(status, streams)

    def _exit(self, status: int, streams: Streams) -> int:
        """Run the EXIT trap of a shell that is ending, and return the shell's exit status."""
        commands, self.at_exit = self.at_exit, ""
        self.variables["?"] = str(status)
        try:
            self.execute(parse(commands), streams)
        except Left as left:
            return left.status
        return status

    def _group(self, node: CommandGroup, streams: Streams) -> int:
        run = self._run_in_subshell if node.apart else self.execute
        return self._redirected(node.redirects, streams, lambda inner: run(node.body, inner))

    def _if(self, node: If, streams: Streams) -> int:
        for condition, body in node.branches:
            if self._tested(condition, streams) == 0:
                return self.execute(body, streams)
        return self.execute(node.otherwise, streams)

    def _case(self, node: Case, streams: Streams) -> int:
        word = self.expansion.text(node.word)
        for patterns, body in node.clauses:
            if any(self.expansion.pattern(pattern).match(word) for pattern in patterns):
                return self.execute(body, streams)
        return 0

    def _loop(self, node: For | While, streams: Streams) -> int:
        status = 0
        words = iter(self.expansion.words(node.words) if isinstance(node, For) else ())
        while True:
            self._count()
            if isinstance(node, For):
                word = next(words, None)
                if word is None:
                    return status
                self.variables[node.name] = word
            elif (self._tested(node.condition, streams) == 0) == node.until:
                return status
            self.loops += 1
            try:
                status = self.execute(node.body, streams)
            except Left as left:
                left.loops = left.loops - 1
                status = 0
                if left.command not in ("break", "continue") or left.loops:
                    raise
                if left.command == "break":
                    return 0
            finally:
                self.loops -= 1
            if isinstance(node, While) and node.step is not None:
                self._tested(node.step, streams)

    def _simple(self, node: Simple, streams: Streams) -> int:
        self._substituted = 0
        words, arrays = self._expanded(node.words)
        if not words:
            for name, typed in node.assigned:
                self.expansion.assign(name, typed)
                self._trace([f"{name}={self.variables.get(name, typed)}"], streams)
            return self._redirected(node.redirects, streams, lambda inner: self._substituted)
        values = {name: self.expansion.text(value) for name, value in node.assigned}
        before = {name: self.variables.get(name) for name in values}
        added = values.keys() - self.exported
        self.variables.update(values)
        self.exported |= added
        self._trace(words, streams)
        try:
            status = self._redirected(node.redirects, streams, lambda inner: self.invoke(words, inner))
            self._assign_arrays(arrays)
            return status
        finally:
            self.exported -= added
            for name, value in before.items():
                self.variables.pop(name, None)
                if value is not None:
                    self.variables[name] = value

    def _expanded(self, typed: tuple[str, ...]) -> tuple[list[str], dict[str, str]]:
        """Expand the words of a command.

        Returns the arguments, and the arrays that the command declares. Assignments and the operands of `[[` get no
        field splitting.
        """
        expansion = self.expansion
        words = list[str]()
        arrays = {}
        if typed[:1] == ("[[",):
            return [
                (expansion.glob if last in ("=", "==", "!=") else expansion.text)(word)
                for last, word in zip(("", *typed), typed)
            ], {}
        if not typed or typed[0] not in DECLARERS:
            return expansion.words(typed), {}
        for word in typed:
            declared = _DECLARED.fullmatch(word)
            if declared and declared[2].startswith("("):
                arrays[declared[1]] = declared[2]
                words.append(declared[1])
            else:
                words += [f"{declared[1]}={expansion.text(declared[2])}"] if declared else expansion.words((word,))
        return words, arrays

    def _assign_arrays(self, arrays: dict[str, str]) -> None:
        """Assign the arrays of a command such as `declare` or `readonly`, even if the command has just made them
        read-only.
        """
        readonly = self.variables.readonly & arrays.keys()
        self.variables.readonly -= readonly
        for name, typed in arrays.items():
            self.expansion.assign(name, typed)
        self.variables.readonly |= readonly

    def _trace(self, words: list[str], streams: Streams) -> None:
        if "xtrace" in self.expansion.options:
            self.take(Outcome(err=f"+ {shlex.join(words)}\n"), streams)

    def invoke(self, words: list[str], streams: Streams) -> int:
        """Run a shell function, a builtin or a program, and return its exit status."""
        self._count()
        if not words:
            raise ValueError("a command is missing")
        name = words[0]
        if name in self.functions:
            return self._call_function(self.functions[name], words[1:], streams)
        name = name if name in self.builtins or name in self.programs else basename(name)
        if name in self.builtins:
            try:
                return self.builtins[name](self, words[1:], streams)
            except ToolError as error:
                # Abort the script, because its later commands depend on the effect of the builtin.
                raise ValueError(self._refused(name, error)) from None
        if name not in self.programs:
            return self._unknown(words, streams)
        self.jobs.write_finished()
        before = list(self.jobs.running)
        outcome = self.programs[name](words[1:], streams.namespace, "".join(streams.stdin))
        for job in self.jobs.running:
            if job not in before:
                job.namespace = job.namespace or streams.namespace
        self.take(outcome, streams)
        return outcome.status

    def _refused(self, name: str, error: ToolError) -> str:
        self._absent = self._absent or error.absent
        return f"{name}: {error}"

    def take(self, outcome: Outcome, streams: Streams) -> None:
        """Write a program's output to the streams."""
        self._absent, self._answered = self._absent or outcome.absent, both(self._answered, outcome.answered)
        self._printed += len(outcome.out) + len(outcome.err)
        if self._printed > MAX_OUTPUT:
            raise TooMuch(f"more than {MAX_OUTPUT // 1_000_000} MB of output")
        streams.out.append(outcome.out)
        streams.err.append(outcome.err)

    def _call_function(self, body: Node, arguments: list[str], streams: Streams) -> int:
        outer = self.expansion.arguments
        self.set_arguments(arguments)
        self.frames.append({})
        try:
            return self.execute(body, streams)
        except Left as left:
            if left.command != "return":
                raise
            return left.status
        finally:
            self.set_arguments(outer)
            for name, hidden in self.frames.pop().items():
                self.variables.readonly.discard(name)
                self.variables.remove(name)
                self.variables.update(hidden)
                if not hidden:
                    self.variables.associative.discard(name)

    def set_arguments(self, arguments: list[str]) -> None:
        """Set `$1`, `$#` and the others."""
        for number in range(1, len(self.expansion.arguments) + 1):
            self.variables.pop(str(number), None)
        self.expansion.arguments = arguments
        self.variables.update({str(number): word for number, word in enumerate(arguments, 1)})
        self.variables.update({"#": str(len(arguments)), "@": " ".join(arguments), "*": " ".join(arguments)})

    def _unknown(self, words: list[str], streams: Streams) -> int:
        """Handle a command that is not a known program: run it as a script from the host's files, or print "command not
        found".
        """
        for path in (
            [words[0]]
            if "/" in words[0]
            else [f"{directory}/{words[0]}" for directory in ("/usr/local/bin", "/usr/bin")]
        ):
            if self.files.path(path) in self.files.texts:
                text = self.files.read(path)
                shebang = re.match(r"#!\S*/(?:env )?(.+)", text)
                return (
                    self.invoke([*shebang[1].split(), path, *words[1:]], streams)
                    if shebang
                    else self.script(text, words[1:], streams)
                )
        near = get_close_matches(words[0], [*self.programs, *self.builtins], 1, 0.75)
        advice = f"did you mean {near[0]}? " if near else ""
        streams.err.append(f"sh: {words[0]}: command not found; {advice}`help` lists the programs of the lab\n")
        self._absent = self._absent or f"the lab has no {words[0]}"
        return NO_SUCH_PROGRAM

    def script(self, text: str, arguments: list[str], streams: Streams, options: Set[str] = frozenset()) -> int:
        """Run a script as if in a new process, which inherits the exported variables but no functions, options or other
        variables.
        """
        outer = self.entered, self._is_tested, self.loops
        with self.subshell():
            inherited = {
                name: value
                for name, value in self.variables.items()
                if name in (*VARIABLES, "HOSTNAME", *self.exported)
            }
            self.variables.clear()
            self.variables.update(inherited)
            self.set_arguments(arguments)
            self.functions = {}
            self.frames = []
            self.variables.readonly = set()
            self.variables.associative = set()
            self.expansion.options = set(options)
            self.entered = []
            self._is_tested = False
            self.loops = 0
            try:
                return self._run_in_subshell(parse(text), streams)
            finally:
                self.entered, self._is_tested, self.loops = outer

    def _count(self) -> None:
        self._commands += 1
        if self._commands > MAX_COMMANDS:
            raise TooMuch(f"it ran {MAX_COMMANDS} commands and did not end")

    def _redirected(self, redirects: tuple[Redirect, ...], streams: Streams, run: Callable[[Streams], int]) -> int:
        """Call `run` with the redirections applied, and write the output files afterwards."""
        if not redirects:
            return run(streams)
        connected = Redirected(streams, self.files, self.expansion)
        for redirect in redirects:
            try:
                connected.connect(redirect)
            except FileError as error:
                streams.err.append(f"sh: {self.expansion.text(redirect.target)}: {error}\n")
                return 1
        before = list(self.jobs.running)
        try:
            return run(connected.streams)
        finally:
            connected.write()
            for name, value in connected.kernel_settings():
                self.invoke(["sysctl", "-q", f"{name}={value}"], streams)
            for job in self.jobs.running:
                if job not in before:
                    job.end = partial(connected.write_later, job.end)


def _can_fail(node: Node) -> bool:
    """Whether the failure of a syntax tree node exits the shell under `set -e`.

    This holds for simple commands, pipelines without `!`, and subshells. Other compound commands are exempt: if such a
    command fails without having exited the shell already, the failure came from a condition.
    """
    return (
        isinstance(node, Simple)
        or (isinstance(node, Pipeline) and not node.negated)
        or (isinstance(node, CommandGroup) and node.apart)
    )
