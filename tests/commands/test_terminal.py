"""Color, folding and the pager on a terminal."""

import fcntl
import os
import pty
import re
import struct
import subprocess
import termios
from contextlib import suppress

import pytest

from pyovn.cli.style import RED, Style
from pyovn.commands import COMMANDS
from pyovn.programs.pyovn import run
from tests.runtime.processes import Place
from tests.runtime.processes import command as program

WIDTH = 70
SAMPLE = "--sample=broken-openstack"
COLOR = re.compile(r"\x1b\[\d+m")
FIX = re.compile(r" +(fix|try|packet): |    [^ #]")
LINES = {
    "why": f"why {SAMPLE} --no-preview internet 172.24.4.148 tcp/80",
    "problems": f"problems {SAMPLE}",
    "check": f"check {SAMPLE} policy",
    "doctor": f"doctor {SAMPLE}",
}


def on_terminal(folder, line, **variables):
    """The standard output of a command line."""
    near, far = pty.openpty()
    fcntl.ioctl(far, termios.TIOCSWINSZ, struct.pack("4H", 24, WIDTH, 0, 0))
    env = Place(folder).env | {"TERM": "xterm", "NO_COLOR": ""} | variables
    output = b""
    with subprocess.Popen([*program("pyovn"), *line.split()], env=env, cwd=folder, stdin=far, stdout=far):
        os.close(far)
        with suppress(OSError), open(near, "rb", buffering=0) as terminal:
            while data := terminal.read(4096):
                output += data
    return output.decode().replace("\r\n", "\n")


@pytest.mark.long
@pytest.mark.parametrize("line", LINES.values(), ids=LINES)
def test_terminal_gets_the_words_of_a_pipe_with_color_and_folded_prose(line, tmp_path):
    (tmp_path / "policy").write_text("must internet 172.24.4.148 tcp/80\n")
    piped = Place(tmp_path).run("pyovn", *line.split()).stdout
    colored = on_terminal(tmp_path, line)
    plain = on_terminal(tmp_path, line, NO_COLOR="1")
    assert "\x1b" not in piped + plain
    assert COLOR.search(colored) and COLOR.sub("", colored) == plain
    assert plain.replace("#", "").split() == piped.replace("#", "").split()

    commands = [each for each in piped.splitlines() if FIX.match(each)]
    assert commands and set(commands) <= set(plain.splitlines())
    assert len(plain.splitlines()) > len(piped.splitlines())
    too_long = [each for each in plain.splitlines() if len(each) > WIDTH and each not in commands]
    assert [each for each in too_long if not re.search("ovn-|pyovn ", each)] == []


@pytest.mark.long
def test_json_has_no_style(tmp_path):
    line = f"{LINES['why']} --json"
    assert on_terminal(tmp_path, line) == Place(tmp_path).run("pyovn", *line.split()).stdout


@pytest.mark.parametrize(
    "command",
    [
        "`ovn-nbctl --wait=hv --timeout=10 sync --and-more-words`",
        "on the host: ip link set a-long-name-of-a-device up; ip link show",
        "pyovn why --probe a-long-name another-long-name tcp/443",
    ],
)
def test_command_within_prose_stays_on_one_line(command):
    lines = Style(40).fold("  note: ", f"some words come before it, and then run {command}")
    assert len(lines) > 1 and any(command.removeprefix("on the host: ") in line for line in lines)


def test_color_does_not_count_for_the_width():
    lines = Style(40, has_color=True).labelled("no: ", "word " * 7 + "end", RED)
    assert lines == ["\x1b[31mno:\x1b[0m word word word word word word word", "    end"]


def test_help_uses_the_pager_only_on_a_terminal(tmp_path):
    assert on_terminal(tmp_path, "help why", MANPAGER="sed s/^/paged:/").startswith("paged:pyovn-why(1)")


@pytest.mark.parametrize("command", COMMANDS)
def test_help_for_a_command_is_its_page_with_all_options(command, capsys):
    assert run([command, "--help"]) == 0
    options = capsys.readouterr().out.split()
    assert run(["help", command]) == 0
    page = capsys.readouterr().out
    assert page.startswith(f"pyovn-{command}(1): ") and " ".join(options) in " ".join(page.split())
