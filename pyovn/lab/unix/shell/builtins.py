"""The shell's builtins, which use or change the shell's state: `cd`, `exit`, `test`, and commands such as `sudo` that
run other commands.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from dataclasses import replace

from pyovn.lab.files import FileError
from pyovn.lab.unix.shell.arguments import ToolArguments, ToolError, leading, unsupported
from pyovn.lab.unix.shell.arithmetic import calculate
from pyovn.lab.unix.shell.conditions import holds
from pyovn.lab.unix.shell.interpreter import Builtin, Interpreter
from pyovn.lab.unix.shell.job_control import JOB_CONTROL
from pyovn.lab.unix.shell.parser import parse
from pyovn.lab.unix.shell.settings import SETTINGS, take_options
from pyovn.lab.unix.shell.streams import Left, Streams


def cd(shell: Interpreter, words: list[str], streams: Streams) -> int:
    (name,) = leading(words, "LP").at_most(1) or ["/root"]
    path = shell.files.path(shell.variables.get("OLDPWD", ".") if name == "-" else name)
    if path not in shell.files.folders:
        streams.err.append(f"sh: cd: {path}: No such file or directory\n")
        return 1
    shell.variables.update(OLDPWD=shell.files.here, PWD=path)
    shell.files.here = path
    if name == "-":
        streams.out.append(f"{path}\n")
    return 0


def let(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`let EXPRESSION…` and `((EXPRESSION))`: fails if the last value is 0."""
    return int(not calculate(",".join(words), shell.variables))


def shift(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`shift [N]`: drop the first positional parameters."""
    count = _number(words, "1")
    arguments = shell.expansion.arguments
    shell.set_arguments(arguments[count:] if count <= len(arguments) else arguments)
    return int(count > len(arguments))


def leave(command: str) -> Builtin:
    """Create the builtin `exit`, `return`, `break` or `continue`."""

    def program(shell: Interpreter, words: list[str], streams: Streams) -> int:
        if command == "exit" and shell.entered:
            shell.entered.pop()
        if command in ("exit", "return"):
            raise Left(command, _number(words, shell.variables["?"]) & 255)
        if not shell.loops:
            streams.err.append(f"sh: {command}: only meaningful in a loop\n")
            return 0
        raise Left(command, 0, min(max(_number(words, "1"), 1), shell.loops))

    return program


def _number(words: list[str], otherwise: str) -> int:
    text = words[0] if words else otherwise
    if not re.fullmatch(r"\d{1,9}", text):
        raise ValueError(f"{text}: numeric argument required")
    return int(text)


def evaluate(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`eval WORD…`: join the words and run them as a command."""
    return shell.execute(parse(" ".join(words)), streams)


def source(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`source FILE [ARGUMENT…]`: run a file's commands in the current shell."""
    outer = shell.expansion.arguments
    try:
        text = shell.files.read(words[0] if words else "")
    except FileError as error:
        streams.err.append(f"sh: {' '.join(words[:1])}: {error}\n")
        return 1
    shell.set_arguments(words[1:] or outer)
    try:
        return evaluate(shell, [text], streams)
    except Left as left:
        if left.command != "return":
            raise
        return left.status
    finally:
        shell.set_arguments(outer if words[1:] else shell.expansion.arguments)


def test(end: str) -> Builtin:
    """The builtin `test`, `[` or `[[`. `end` is the closing argument that it requires."""

    def program(shell: Interpreter, words: list[str], streams: Streams) -> int:
        if end and words[-1:] != [end]:
            raise ToolError(f"missing '{end}'")
        return int(not holds(words[:-1] if end else words, shell, patterns=end == "]]"))

    return program


def open_shell(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """Run `sh -c SCRIPT`, `sh FILE`, or a script from standard input.

    Without a script, open an interactive shell, which runs the following lines until `exit`. No profile files are read.
    """
    options: set[str] = set()
    rest = take_options([word.replace("--login", "-l") for word in words[:1]] + words[1:], options, "cils")
    rest = rest[1:] if rest[:1] in (["-"], ["--"]) else rest
    if "c" in options and rest:
        return shell.script(rest[0], rest[2:], streams, options)
    if rest and "s" not in options:
        return shell.script(shell.files.read(rest[0]), rest[1:], streams, options)
    if streams.stdin:
        text = "".join(streams.stdin)
        streams.stdin.clear()
        return shell.script(text, rest, streams, options)
    shell.entered.append(streams.namespace)
    shell.expansion.options |= options
    return 0


def su(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """su(1). Only root exists."""
    options = leading([word for word in words if word not in ("-", "root")], "l", "c")
    _only_root(*options.operands)
    return open_shell(shell, ["-c", options.given["c"]] if "c" in options else [], streams)


def _only_root(*users: str) -> None:
    if set(users) - {"root"}:
        raise unsupported("users other than root")


def prefix(flags: str = "", valued: str = "") -> Builtin:
    """A builtin such as `nice` or `nohup` that just runs its command.

    The lab has no priorities, buffers or terminals to change.
    """
    return lambda shell, words, streams: shell.invoke(leading(words, flags, valued).operands, streams)


def sudo(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """sudo(8). The user is root already, and the environment is kept."""
    options = leading(words, "EHins", "u")
    _only_root(*options.every.get("u", ()))
    return env(shell, ["--", *options.operands], streams) if options.operands else open_shell(shell, [], streams)


def env(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """env(1): run a program with other variables, or print them."""
    options = leading(words, "i", "u")
    rest = options.operands
    with shell.subshell():
        shell.exported = set() if "i" in options else shell.exported - {*options.every.get("u", ())}
        while rest and re.match(r"\w+=", rest[0]):
            name, _, value = rest.pop(0).partition("=")
            shell.variables[name] = value
            shell.exported.add(name)
        if rest:
            return shell.invoke(rest, streams)
        streams.out += [f"{name}={value}\n" for name, value in shell.environment.items()]
    return 0


def execute(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`exec PROGRAM…`: run the program, then exit the shell with its status."""
    if not words:
        raise unsupported("redirections without a program")
    raise Left("exit", shell.invoke(leading(words, "").operands, streams))


def time(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """time(1): run a program, and print the elapsed time."""
    began = shell.now()
    status = shell.invoke(leading(words, "").operands, streams)
    minutes, seconds = divmod(shell.now() - began, 60)
    streams.err.append(f"\nreal\t{minutes:.0f}m{seconds:.3f}s\n")
    return status


def xargs(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """xargs(1): run a program with the words of the input. The runs are sequential, even with `-P`."""
    options = leading(words, "0r", "dILnP", {"no-run-if-empty": "r", "null": "0"})
    program = options.operands or ["echo"]
    mark = options.given.get("I")
    status = 0
    inner = replace(streams, stdin=[])
    for part in _portions("".join(streams.stdin), options) or ([] if "r" in options or mark else [[]]):
        command = [word.replace(mark, " ".join(part)) for word in program] if mark else [*program, *part]
        status = (shell.invoke(command, inner) and 123) or status
    return status


def _portions(text: str, options: ToolArguments) -> list[list[str]]:
    """The arguments for each run of the program that xargs starts."""
    delimiter = "\0" if "0" in options else options.given.get("d", "").replace("\\n", "\n").replace("\\t", "\t")
    if delimiter:
        items = [[word] for word in text.removesuffix(delimiter).split(delimiter) if text]
    elif "I" in options or "L" in options:
        items = [shlex.split(line) for line in text.splitlines() if line.strip()]
    else:
        items = [[word] for word in shlex.split(text)]
    size = 1 if "I" in options else options.whole("L", 0) or options.whole("n", 0) or len(items) or 1
    return [[word for item in items[start : start + size] for word in item] for start in range(0, len(items), size)]


def watch(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """watch(1): runs the command only once, because a script cannot interrupt it."""
    return shell.script(" ".join(leading(words, "dt", "n", {"interval": "n"}).operands), [], streams)


def finder(form: str) -> Builtin:
    """Create the builtin `which`, `type` or `hash`. `form` is the output format for each program that exists."""

    def program(shell: Interpreter, words: list[str], streams: Streams) -> int:
        known = {*shell.programs, *BUILTINS, *shell.functions}
        wanted = leading(words, "" if form else "r").operands
        streams.out += [form.format(word) for word in wanted if word in known]
        return int(any(word not in known for word in wanted))

    return program


def command(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`command -v PROGRAM`, or `command PROGRAM…`, which bypasses shell functions."""
    options = leading(words, "vV")
    if options.every:
        return BUILTINS["which" if "v" in options else "type"](shell, options.operands, streams)
    functions, shell.functions = shell.functions, {}
    try:
        return shell.invoke(options.operands, streams)
    finally:
        shell.functions = functions


def print_help(shell: Interpreter, words: list[str], streams: Streams) -> int:
    """`help`: list the available programs."""
    names = sorted(name for name in {*shell.programs, *BUILTINS} if name[0].isalpha())
    lines = [""]
    for name in names:
        if len(lines[-1]) + len(name) > 100:
            lines.append("")
        lines[-1] += f"{name} "
    streams.out += [f"{line.rstrip()}\n" for line in lines]
    return 0


def nothing(status: int) -> Builtin:
    """Create a builtin that does nothing but return `status`."""
    return lambda shell, words, streams: status


def lacking(what: str) -> Builtin:
    """Create a stub for a bash builtin that the lab does not implement. It fails with a message that names `what`."""

    def program(shell: Interpreter, words: list[str], streams: Streams) -> int:
        raise unsupported(what)

    return program


BUILTINS: dict[str, Builtin] = {
    ".": source, ":": nothing(0), "[": test("]"), "[[": test("]]"), "alias": lacking("aliases; write a function"),
    "bash": open_shell, "break": leave("break"), "cd": cd, "clear": nothing(0), "command": command,
    "continue": leave("continue"), "env": env, "eval": evaluate, "exec": execute, "exit": leave("exit"),
    "false": nothing(1), "hash": finder(""), "help": print_help, "let": let, "logout": leave("exit"),
    "nice": prefix("", "n"), "nohup": prefix(), "return": leave("return"), "setsid": prefix("w"), "sh": open_shell,
    "shift": shift, "shopt": lacking("these options"), "source": source, "stdbuf": prefix("", "ioe"), "su": su,
    "sudo": sudo, "test": test(""), "time": time, "true": nothing(0), "type": finder("{0} is /usr/bin/{0}\n"),
    "ulimit": lacking("limits of processes"), "umask": lacking("modes of files"), "watch": watch,
    "which": finder("/usr/bin/{}\n"), "xargs": xargs, **JOB_CONTROL, **SETTINGS,
}  # fmt: skip


class Shell(Interpreter):
    """A host's shell: the interpreter with the builtins of this module."""

    def __init__(self, now: Callable[[], float] = float) -> None:
        """`now` returns the current time in seconds."""
        super().__init__(BUILTINS, now)
