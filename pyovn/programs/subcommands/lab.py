"""`pyovn lab`: opens an interactive prompt, or runs the commands of tutorial pages.

The network is simulated in this process, or built from real daemons in Linux namespaces.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option, Options, parse_options
from pyovn.programs.lab.terminal import prepare, refuse, say

if TYPE_CHECKING:
    from pyovn.programs.lab.prompt import Use

OPTIONS = (
    Option("quiet", short="q"), Option("json"), Option("command", "required", "c"), Option("example", "optional"),
    Option("real", "optional"), Option("yes", short="y"), Option("help", short="h"),
    *(Option(name, "required") for name in ("nb", "sb", "outside", "private-key", "certificate", "ca-cert")),
    *(Option(name, "required") for name in ("serve", "at", "timeout", "srcdir")), Option("detach"), Option("tcp"),
    Option("stop"),
)  # fmt: skip
NEEDS = {"sb": "nb", "outside": "nb", "detach": "serve", "tcp": "serve", "stop": "at", "timeout": "at"}
"""The options that have no meaning without another one."""
EXCLUDES = {
    "serve": ("at", "srcdir", "real", "example"),
    "at": ("srcdir", "nb", "real", "example"),
    "srcdir": ("command", "nb", "real", "example"),
}
"""The options that name a directory, each with those that it rules out."""
USAGE = """\
usage: pyovn lab [OPTION...]                      a prompt on a small network in this process
       pyovn lab [OPTION...] FILE.toml|FILE.yaml  a prompt on the network that a topology file describes
       pyovn lab [OPTION...] FILE.lab             a prompt on a lab that `save` has written
       pyovn lab [OPTION...] --nb=DB [--sb=DB]    a prompt on a copy of a real cloud
       pyovn lab [OPTION...] PAGE...              run the commands of pages (Markdown, text, HTML; - is standard input), compare the output
       pyovn lab --serve=DIR [OPTION...] [FILE]   offer the network's sockets in DIR to other programs, instead of a prompt
       pyovn lab --at=DIR [OPTION...]             a prompt on the lab that is served in DIR
       pyovn lab --srcdir=DIR                     write the schemas and links that the fixtures of ovsdbapp look for

  -c LINE           run LINE instead of opening the prompt; may be repeated. Lines may also come from standard input
  -q, --quiet       with pages: print only the commands that differ from the page, and the summary; with --serve: no greeting
  --json            print JSON: a list of pages, or an object for each line of the prompt
  --example[=yaml]  print the topology file of the default network
  --nb=DB, --sb=DB  the databases to copy: files, a directory, an archive or servers. They are only read
  --outside=FILE    with --nb: corrections to the model of the physical networks; see `pyovn outside`
  --private-key=FILE, --certificate=FILE, --ca-cert=FILE
                    with --nb: the identity for ssl: servers
  --detach          with --serve: go into the background once the lab is ready
  --tcp             with --serve: the databases also listen on free ports of 127.0.0.1, for every user of this machine
  --stop            with --at: end the lab
  --timeout=SECS    with --at: how long to wait for each answer (default: 300)
  --real            as root: start real daemons in Linux namespaces, which are removed at the end
  --real=path       the same with the programs found on PATH, such as Open vSwitch's and OVN's
  -y, --yes         with --real: do not ask for confirmation
  -h, --help        display this help message

The exit status is that of the last line. With pages, it is 0 if every command ran
and printed the page's output. Additional columns in the output are allowed.
"""  # noqa: E501


def main(words: Sequence[str], pages: Sequence[str] = ()) -> int:
    """Run the command line `pyovn lab WORDS…`; returns the exit status.

    If it names no file, the tutorial `pages` are run.
    """
    prepare()
    try:
        options = parse_options(words, OPTIONS)
        return _run(options, options.operands or pages)
    except OptionError as error:
        return refuse(f"{error}; --help lists the options")
    except KeyboardInterrupt:
        return refuse("interrupted", 130)


# The functions below import their modules late, because `--at` would otherwise spend most of its time on loading the
# lab.


def _run(options: Options, files: Sequence[str]) -> int:
    if "help" in options:
        say(USAGE)
        return 0
    _check(options)
    if "at" in options:
        from pyovn.programs.lab.client import visit

        return visit(options)
    if "srcdir" in options:
        from pyovn.programs.lab.srcdir import write_srcdir

        return write_srcdir(options.last("srcdir", ""))
    return _run_here(options, files)


def _check(options: Options) -> None:
    for name, values in (("real", ("", "path")), ("example", ("", "toml", "yaml"))):
        if options.last(name, "") not in values:
            raise OptionError(f"--{name} accepts only the value {' or '.join(values[1:])}")
    for name, needed in NEEDS.items():
        if name in options and needed not in options:
            raise OptionError(f"--{name} needs --{needed}")
    for name, others in EXCLUDES.items():
        if name not in options:
            continue
        if not options.last(name, ""):
            raise OptionError(f"--{name} needs the name of a directory")
        if options.operands and name != "serve":
            raise OptionError(f"--{name} does not go with a file")
        for other in others:
            if other in options:
                raise OptionError(f"--{name} does not go with --{other}")


def _run_here(options: Options, files: Sequence[str]) -> int:
    from pyovn.lab.lab_file import is_saved_lab
    from pyovn.lab.topology_file import SMALL, SUFFIXES
    from pyovn.lab.topology_formats import parse, written
    from pyovn.programs.lab.pages import play_pages
    from pyovn.programs.lab.prompt import converse

    if "example" in options:
        say(written(parse(SMALL)[0], as_yaml=options.last("example", "") == "yaml"))
        return 0
    wants_network = any(name in options for name in ("command", "nb", "serve"))
    names_network = any(file.lower().endswith(SUFFIXES) or is_saved_lab(file) for file in files)
    if files and not wants_network and not names_network:
        return play_pages(files, options)
    start = _source(options, files)
    if "serve" in options:
        from pyovn.programs.lab.server import serve

        return serve(start, options)
    return start(converse)


def _source(options: Options, files: Sequence[str]) -> Callable[[Use], int]:
    """The function that starts the network which the command line names."""
    from pyovn.lab.lab_file import is_saved_lab
    from pyovn.programs.lab.prompt import open_copy, open_prompt, open_saved

    if "nb" in options:
        if options.operands or "real" in options:
            raise OptionError("--nb starts a simulated copy of a cloud, so it goes with neither a file nor --real")
        return partial(open_copy, options)
    if len(files) > 1:
        raise OptionError("the interactive lab accepts one topology file and no tutorial pages")
    if files and is_saved_lab(files[0]):
        if "real" in options:
            raise OptionError("a saved lab is simulated, so it does not go with --real")
        return partial(open_saved, files[0], options)
    return partial(open_prompt, "".join(files), options)
