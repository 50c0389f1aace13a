"""`pyovn completion`: prints a script for Tab completion, and answers that script's questions.

The script knows no command. On each Tab it passes the line so far, as in `pyovn completion bash --line='pyovn pro'`,
and gets one candidate on each line. The candidates come from `COMMANDS` and from each command's `SYNTAX`.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from io import StringIO

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.complete import FILE_WANTED, FileWanted
from pyovn.cli.ctl.shell_words import replies, split
from pyovn.cli.options import Option
from pyovn.command_io.blocking import end_after
from pyovn.command_io.ctl import MAX_COMPLETION_S
from pyovn.commands import COMMANDS
from pyovn.commands.call import ERRORS, Call, module_of
from pyovn.commands.syntax import Syntax, all_options, names_path
from pyovn.programs.this_host import ThisHost
from pyovn.samples import SAMPLES

SCRIPTS = {
    "bash": r"""
_pyovn_command() {
    local found
    found=$("${1/#\~/$HOME}" completion bash --line="${COMP_LINE:0:COMP_POINT}" --breaks="$COMP_WORDBREAKS" \
        2>/dev/null) || compopt -o default
    COMPREPLY=()
    [[ -n $found ]] && mapfile -t COMPREPLY <<<"$found"
    [[ ${#COMPREPLY[@]} == 1 && ${COMPREPLY[0]} == *= ]] && compopt -o nospace
    return 0
}
complete -F _pyovn_command pyovn
""",
    "zsh": r"""
#compdef pyovn
_pyovn() {
    local found
    if found=$(${~words[1]} completion zsh --line="${words[1,CURRENT-1]} $PREFIX" 2>/dev/null); then
        local -a candidates=(${(f)found})
        compadd -S '' -- ${(M)candidates:#*=}
        compadd -- ${candidates:#*=}
    else
        compset -P 1 '--*='
        _files
    fi
}
if [[ $funcstack[1] == _pyovn ]]; then
    _pyovn "$@"
else
    compdef _pyovn pyovn
fi
""",
    "fish": r"""
function __pyovn_complete
    set -l program (commandline -opc)[1]
    set -l line (commandline -cp)
    $program completion fish --line="$line" 2>/dev/null; and return
    set -l word (commandline -ct)
    set -l option (string match -r -- '^--[^=]*=' "$word")
    __fish_complete_path (string replace -r -- '^--[^=]*=' '' "$word") | string replace -r -- '^' "$option"
end
complete -c pyovn -f -a '(__pyovn_complete)'
""",
}
USAGE = """\
usage: pyovn completion bash|zsh|fish

Print a script with which Tab completes pyovn's commands, their options, the samples, and for `pyovn why` the names of
ports and switches. Add one of these lines to the file that your shell reads at its start:

  eval "$(pyovn completion bash)"     in ~/.bashrc
  eval "$(pyovn completion zsh)"      in ~/.zshrc, after compinit
  pyovn completion fish | source      in ~/.config/fish/config.fish
"""
SYNTAX = Syntax(
    USAGE,
    (Option("line", "required"), Option("breaks", "required")),
)


def completions(call: Call) -> Iterable[str]:
    return () if call.words else SCRIPTS


def run(call: Call) -> int:
    if len(call.words) != 1 or call.words[0] not in SCRIPTS:
        raise CommandError(f"name one shell: {', '.join(SCRIPTS)}")
    (shell,) = call.words
    if "line" not in call.options:
        call.out.write(SCRIPTS[shell].lstrip())
        return 0

    end_after(MAX_COMPLETION_S, lambda *_: os._exit(0))
    *before, current = split(call.options["line"])
    try:
        # Names come from a database, so they may have control characters.
        candidates = [word for word in _candidates(before[1:], current) if word.isprintable()]
    except FileWanted:
        return FILE_WANTED
    except ERRORS:
        return 0
    if shell == "bash":
        fitting = replies(current, candidates, call.options.get("breaks", ""))
    else:
        fitting = sorted({word for word in candidates if word.startswith(current)})
    call.out.write("".join(f"{word}\n" for word in fitting))
    return 0


def _candidates(before: list[str], current: str) -> Iterable[str]:
    """The words that may follow `pyovn BEFORE…`. Raises `FileWanted`."""
    if before[:1] == ["--traceback"]:
        before = before[1:]
    if not before:
        return ["--help", "--version", "--traceback"] if current.startswith("-") else COMMANDS
    command, *words = before
    if command not in COMMANDS:
        return ()
    options = [option for option in all_options(module_of(command).SYNTAX) if option.help]

    spelling, has_value, _ = current.partition("=")
    for option in options:
        if has_value and spelling == f"--{option.name}":
            return [f"{spelling}={value}" for value in _values(option, command, words)]
        if option.argument == "required" and words[-1:] in ([f"--{option.name}"], [f"-{option.short}"]):
            return _values(option, command, words[:-1])
    if current.startswith("-"):
        return [f"--{option.name}{'=' * (option.argument == 'required')}" for option in options]
    return _operands(command, words)


def _values(option: Option, command: str, words: list[str]) -> Iterable[str]:
    if names_path(option):
        raise FileWanted
    if option.name == "sample":
        return SAMPLES
    return _operands(command, words) if command == "why" and option.name in ("from", "to") else ()


def _operands(command: str, words: list[str]) -> Iterable[str]:
    completions = getattr(module_of(command), "completions", None)
    if completions is None:
        raise FileWanted
    # The user is typing, so notes must not appear.
    call = Call(command, words, os.environ, out=StringIO(), err=StringIO(), host=ThisHost())
    return list(completions(call))
