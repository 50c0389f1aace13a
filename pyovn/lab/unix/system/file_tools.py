"""File tools such as cat, cp, ls and rm, for a simulated host's files."""

from __future__ import annotations

from collections.abc import Callable
from posixpath import basename, dirname

from pyovn.lab.files import FileError, Files
from pyovn.lab.unix.shell import Outcome, Program
from pyovn.lab.unix.shell.arguments import ToolArguments, ToolError, parse

Work = Callable[[Files, ToolArguments, str], Outcome]
"""Implements a file program, given the files, the arguments and stdin. Raises FileError for a missing or unsuitable
file.
"""


def file_programs(files: Files) -> dict[str, Program]:
    """The file programs of one host, by command name."""
    return {name: _program(name, *declared, files) for name, declared in WORKS.items()}


def _program(name: str, work: Work, flags: str, files: Files) -> Program:
    def program(words: list[str], namespace: str, stdin: str) -> Outcome:
        try:
            return work(files, parse(words, flags, ""), stdin)
        except (FileError, ToolError) as error:
            return Outcome(err=f"{name}: {error}\n", status=1)

    return program


def _read(files: Files, name: str) -> str:
    try:
        return files.read(name)
    except FileError as error:
        raise FileError(f"{name}: {error}") from None


def cat(files: Files, options: ToolArguments, stdin: str) -> Outcome:
    """cat(1), less(1), more(1)."""
    names = options.operands or ["-"]
    return Outcome("".join(stdin if name == "-" else _read(files, name) for name in names))


def tee(files: Files, options: ToolArguments, stdin: str) -> Outcome:
    for name in options.operands:
        files.write(name, stdin, append="a" in options)
    return Outcome(stdin)


def mkdir(files: Files, options: ToolArguments, stdin: str) -> Outcome:
    for name in options.operands:
        path = files.path(name)
        if "p" not in options and path in files.folders:
            raise FileError(f"cannot create directory ‘{name}’: File exists")
        if "p" not in options and dirname(path) not in files.folders:
            raise FileError(f"cannot create directory ‘{name}’: No such file or directory")
        while path not in files.folders:
            files.folders.add(path)
            path = dirname(path)
    return Outcome()


def touch(files: Files, options: ToolArguments, stdin: str) -> Outcome:
    for name in options.operands:
        files.write(name, "", append=True)
    return Outcome()


def remove(files: Files, options: ToolArguments, stdin: str) -> Outcome:
    for name in options.operands:
        path = files.path(name)
        if path in files.folders and ("r" in options or "R" in options):
            files.folders = {
                directory
                for directory in files.folders
                if not f"{directory}/".startswith(f"{path}/") or directory == "/"
            }
            files.texts = {file: text for file, text in files.texts.items() if not file.startswith(f"{path}/")}
        elif path in files.folders:
            raise FileError(f"cannot remove '{name}': Is a directory")
        elif files.texts.pop(path, None) is None and "f" not in options:
            raise FileError(f"cannot remove '{name}': No such file or directory")
    return Outcome()


def rmdir(files: Files, options: ToolArguments, stdin: str) -> Outcome:
    for name in options.operands:
        path = files.path(name)
        if path not in files.folders or files.inside(path):
            raise FileError(
                f"failed to remove '{name}': {'Directory not empty' if path in files.folders else 'No such directory'}"
            )
        files.folders.remove(path)
    return Outcome()


def copy(files: Files, options: ToolArguments, stdin: str) -> Outcome:
    *names, to = options.operands if len(options.operands) > 1 else ("", "")
    if not names[0]:
        raise FileError("missing file operand")
    for name in names:
        text = _read(files, name)
        files.write(f"{to}/{basename(name)}" if files.path(to) in files.folders else to, text)
    return Outcome()


def move(files: Files, options: ToolArguments, stdin: str) -> Outcome:
    copy(files, options, stdin)
    return remove(files, ToolArguments({}, options.operands[:-1]), stdin)


def listing(files: Files, options: ToolArguments, stdin: str) -> Outcome:
    """ls(1): names only."""
    lines: list[str] = []
    for name in options.operands or ["."]:
        path = files.path(name)
        if path not in files.folders:
            _read(files, name)
        inside = [each for each in files.inside(path) if "A" in options or not each.startswith(".")]
        lines += inside if path in files.folders and "d" not in options else [name]
    return Outcome("".join(f"{line}\n" for line in lines))


def accepted(files: Files, options: ToolArguments, stdin: str) -> Outcome:
    """chmod(1) and chown(1). They only check that the files exist, because the lab has no permissions or owners."""
    for name in options.operands[1:]:
        if files.path(name) not in files.folders:
            _read(files, name)
    return Outcome()


WORKS: dict[str, tuple[Work, str]] = {
    "cat": (cat, ""),
    "less": (cat, ""),
    "more": (cat, ""),
    "tee": (tee, "a"),
    "mkdir": (mkdir, "p"),
    "touch": (touch, ""),
    "rm": (remove, "frR"),
    "rmdir": (rmdir, ""),
    "cp": (copy, "afp"),
    "mv": (move, "f"),
    "ls": (listing, "1Ad"),
    "chmod": (accepted, "R"),
    "chown": (accepted, "R"),
    "pwd": (lambda files, options, stdin: Outcome(f"{files.here}\n"), "LP"),
}
"""For each program, its function and the letters of its options."""
