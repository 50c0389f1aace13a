"""The programs, commands and options that a release documents in its manual and in `--help`."""

import re

from tests.docs.pages import FENCED
from tests.previous.hosts import COMMIT, IS_INSTALLED, git, old_file

_PAGES = "README.md", "docs/tutorials", "docs/guides", "docs/concepts", "docs/reference"
_PROGRAM = re.compile(r"pyovn|(?:ovn|ovs|ovsdb|vtep)-[a-z-]+")
_PROMPT = re.compile(r"^\w*[#$] (?:\.venv/bin/)?")


def old_blocks(languages, pages=_PAGES):
    """Yield the code blocks of the previous release's pages, in the order of `pages`."""
    if not IS_INSTALLED:
        return
    for folder in pages:
        for path in git("ls-tree", "-r", "--name-only", COMMIT, folder).split():
            if path.endswith(".md"):
                yield from (block for block in FENCED.finditer(old_file(path)) if block["language"] in languages)


def manual_commands():
    """The command lines in the previous release's manual that begin with one of its programs."""
    commands = []
    for block in old_blocks(("sh", "console")):
        joined = re.sub(r" *\\\n\s*|(?<=&&)\n\s*", " ", block["code"])
        lines = joined.splitlines()
        if block["language"] == "console":
            lines = [_PROMPT.sub("", line) for line in lines if _PROMPT.match(line)]
        commands += [re.sub(r" +# .*", "", line) for line in lines if _PROGRAM.fullmatch(line.partition(" ")[0])]
    return list(dict.fromkeys(commands))


def help_texts(host):
    """The help of each program and of each command of `pyovn`, by a name such as `ovn-nbctl` or `pyovn why`."""
    paths = [path for path in (host.release / "bin").iterdir() if _PROGRAM.fullmatch(path.name)]
    # Upstream's Python library, which tests use, installs programs too.
    names = sorted(path.name for path in paths if "from pyovn." in path.read_text())
    names += [f"pyovn {command}" for command in sorted(commands_in(host.must("pyovn --help")))]
    return {name: host.must(f"{name} --help") for name in names}


def commands_in(text):
    """The commands in a help text. They begin the lines that have an indent of two spaces."""
    return set(re.findall(r"^  ([a-z][\w+/-]*)(?=$|  | [A-Z\[{])", text, re.MULTILINE))


def options_in(text):
    """The long options anywhere in a text."""
    return set(re.findall(r"(?<![\w-])--[a-z][a-z0-9-]*[a-z0-9](?![\w-])", text))


def global_options_in(text):
    """The long and short options in the left column of a help text."""
    columns = re.findall(r"^ {2,6}(-\S+(?:(?<=,) -\S+)*)", text, re.MULTILINE)
    return set(re.findall(r"(?<!\S)--?[a-zA-Z][\w-]*", " ".join(columns)))


def names_in(text):
    """All commands and options that a help text declares."""
    of_commands = re.findall(r"\[(--[a-z][\w-]*)", text)
    return commands_in(text) | global_options_in(text) | set(of_commands)
