"""`pyovn lab`: opens an interactive prompt, or runs the commands of tutorial pages.

The network is simulated in this process, or built from real daemons in Linux namespaces.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option, Options, options_of
from pyovn.commands import databases
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax
from pyovn.programs.lab.terminal import prepare, refuse, say

if TYPE_CHECKING:
    from pyovn.programs.lab.prompt import Use

OPTIONS = (
    Option(
        "command",
        "required",
        "c",
        "run LINE instead of opening the prompt; may be repeated. Lines may also come from standard input",
        "LINE",
    ),
    Option(
        "quiet",
        short="q",
        help="with pages: print only the commands that differ from the page, and the summary; "
        "with --serve: no greeting",
    ),
    Option("json", help="print JSON: a list of pages, or an object for each line of the prompt"),
    Option("example", "optional", metavar="yaml", help="print the topology file of the default network"),
    Option(
        "outside",
        "required",
        metavar="FILE",
        help="with a copy: corrections to the model of the physical networks; see `pyovn outside`",
    ),
    *(Option(name, "required", metavar="DIR", help="see above") for name in ("serve", "at", "srcdir")),
    Option("detach", help="with --serve: go into the background once the lab is ready"),
    Option(
        "tcp", help="with --serve: the databases also listen on free ports of 127.0.0.1, for every user of this machine"
    ),
    Option("stop", help="with --at: end the lab"),
    Option(
        "timeout",
        "required",
        "t",
        "with --at: how long to wait for each answer (default: 300); "
        f"with a copy: how long a server may be silent (default: {databases.MAX_SILENCE_S})",
        "SECS",
    ),
    Option(
        "real",
        "optional",
        metavar="path",
        help="as root: start real daemons in Linux namespaces, which are removed at the end. "
        "With `path`, they are the programs found on PATH, such as Open vSwitch's and OVN's",
    ),
    Option("yes", short="y", help="with --real: do not ask for confirmation"),
)
PAGE_OPTIONS = ("-q", "--quiet", "--json", "--real", "--real=path", "-y", "--yes")
"""The options that go with pages."""
NEEDS = {"detach": "serve", "tcp": "serve", "stop": "at"}
"""The options that have no meaning without another one."""
EXCLUDES = {
    "serve": ("at", "srcdir", "real", "example"),
    "at": ("srcdir", *databases.SOURCE_OPTIONS, "real", "example"),
    "srcdir": ("command", *databases.SOURCE_OPTIONS, "real", "example"),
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
"""  # noqa: E501
NOTES = """\
A script runs all its lines, and exits with the status of the first that has failed.
A line that begins with `! ` must fail.

With pages, the lab infers the hosts from the shell prompts. The comparison ignores UUIDs, times,
counters, additional columns and the order of lines. A command is reported as `as written`, `differs`,
`refused` if it fails, or `unsupported` if the lab lacks the program or feature (in JSON, `not to be
had here`). The status is 0 if every command ran and printed the page's output.

In a page that you write for the lab, a `topology` block names the machines and their networks. Only
its `console` blocks run then. Their output must match exactly, except that UUIDs may differ and `…`
matches any text. For example:

  ```topology
  node node1 192.168.0.1 central
  machine client
  lan office node1:eth1 client:eth0
  ```

  ```console
  node1# ip addr add 10.9.0.1/24 dev eth1
  client# ip addr add 10.9.0.2/24 dev eth0
  client# ping -c 1 10.9.0.1 | grep received
  1 packets transmitted, 1 received, 0% packet loss…
  ```
"""
SYNTAX = Syntax(
    USAGE,
    OPTIONS,
    NOTES,
    databases.declare_options(
        nb="the northbound database to copy, or a directory or an archive with both. The databases are only read",
        sb="the southbound database to copy",
    ),
    keeps_running=True,
)


def run(call: Call) -> int:
    prepare()
    try:
        return _run(call, options_of(call.given, call.words))
    except OptionError as error:
        return refuse(f"{error}; --help lists the options")
    except KeyboardInterrupt:
        return refuse("interrupted", 130)


# The functions below import their modules late, because `--at` would otherwise spend most of its time on loading the
# lab.


def _run(call: Call, options: Options) -> int:
    _check(options)
    _check_copy(call)
    if "at" in options:
        from pyovn.programs.lab.client import visit

        return visit(options)
    if "srcdir" in options:
        from pyovn.programs.lab.srcdir import write_srcdir

        return write_srcdir(options.last("srcdir", ""))
    return _run_here(call, options)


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


def _is_copy(call: Call) -> bool:
    return bool(call.databases.given(databases.NORTHBOUND))


def _check_copy(call: Call) -> None:
    if _is_copy(call):
        if call.words or "real" in call.options:
            raise OptionError("--nb starts a simulated copy of a cloud, so it goes with neither a file nor --real")
        return
    misplaced = [name for name in call.options if name in (*databases.SOURCE_OPTIONS, "outside")]
    if misplaced:
        raise OptionError(f"--{misplaced[0]} needs --nb with the name of a database")
    if "timeout" in call.options and "at" not in call.options:
        raise OptionError("--timeout needs --at or --nb")


def _run_here(call: Call, options: Options) -> int:
    from pyovn.lab.lab_file import is_saved_lab
    from pyovn.lab.topology_file import SMALL, SUFFIXES
    from pyovn.programs.lab.pages import play_pages
    from pyovn.programs.lab.prompt import converse
    from pyovn.topology.formats import parse, written

    if "example" in options:
        say(written(parse(SMALL)[0], as_yaml=options.last("example", "") == "yaml"))
        return 0
    files = call.words
    wants_network = _is_copy(call) or "command" in options or "serve" in options
    names_network = any(file.lower().endswith(SUFFIXES) or is_saved_lab(file) for file in files)
    if files and not wants_network and not names_network:
        return play_pages(files, options)
    start = _source(call, options)
    if "serve" in options:
        from pyovn.programs.lab.server import serve

        return serve(start, options)
    return start(converse)


def _source(call: Call, options: Options) -> Callable[[Use], int]:
    """The function that starts the network which the command line names."""
    from pyovn.lab.lab_file import is_saved_lab
    from pyovn.programs.lab.prompt import open_copy, open_prompt, open_saved

    if _is_copy(call):
        return partial(open_copy, call, options)
    files = call.words
    if len(files) > 1:
        raise OptionError("the interactive lab accepts one topology file and no tutorial pages")
    if files and is_saved_lab(files[0]):
        if "real" in options:
            raise OptionError("a saved lab is simulated, so it does not go with --real")
        return partial(open_saved, files[0], options)
    return partial(open_prompt, "".join(files), options)
