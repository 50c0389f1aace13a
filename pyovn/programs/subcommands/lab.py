"""`pyovn lab`: opens an interactive prompt, or runs the commands of tutorial pages. The network is simulated in this process, or built
from real daemons in Linux namespaces.
"""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option, Options, parse_options
from pyovn.lab.lab_file import SUFFIX as SAVED_SUFFIX
from pyovn.lab.lab_file import is_saved_lab
from pyovn.lab.topology_file import SMALL, SUFFIXES
from pyovn.lab.topology_formats import parse, written
from pyovn.programs.subcommands.lab_pages import play_pages
from pyovn.programs.subcommands.lab_prompt import open_copy, open_prompt, open_saved
from pyovn.programs.subcommands.lab_terminal import prepare, refuse, say

OPTIONS = (
    Option("quiet", short="q"), Option("json"), Option("command", "required", "c"), Option("example", "optional"),
    Option("real", "optional"), Option("yes", short="y"), Option("help", short="h"),
    *(Option(name, "required") for name in ("nb", "sb", "outside", "private-key", "certificate", "ca-cert")),
)  # fmt: skip
USAGE = """\
usage: pyovn lab [OPTION...]                      a prompt on a small network in this process
       pyovn lab [OPTION...] FILE.toml|FILE.yaml  a prompt on the network that a topology file describes
       pyovn lab [OPTION...] FILE.lab             a prompt on a lab that `save` has written
       pyovn lab [OPTION...] --nb=DB [--sb=DB]    a prompt on a copy of a real cloud
       pyovn lab [OPTION...] PAGE...              run the commands of pages (Markdown, text, HTML; - is standard input), compare the output

  -c LINE           run LINE instead of opening the prompt; may be repeated. Lines may also come from standard input
  -q, --quiet       with pages: print only the commands that differ from the page, and the summary
  --json            print JSON: a list of pages, or an object for each line of the prompt
  --example[=yaml]  print the topology file of the default network
  --nb=DB, --sb=DB  the databases to copy: files, a directory, an archive or servers. They are only read
  --outside=FILE    with --nb: corrections to the model of the physical networks; see `pyovn outside`
  --private-key=FILE, --certificate=FILE, --ca-cert=FILE
                    with --nb: the identity for ssl: servers
  --real            as root: start real daemons in Linux namespaces, which are removed at the end
  --real=path       the same with the programs found on PATH, such as Open vSwitch's and OVN's
  -y, --yes         with --real: do not ask for confirmation
  -h, --help        display this help message

The exit status is that of the last line. With pages, it is 0 if every command ran
and printed the page's output. Additional columns in the output are allowed.
"""


def main(words: Sequence[str], pages: Sequence[str] = ()) -> int:
    """Run the command line `pyovn lab WORDS…`; returns the exit status. If it names no file, the tutorial `pages` are run."""
    prepare()
    try:
        options = parse_options(words, OPTIONS)
        return _run(options, options.operands or pages)
    except OptionError as error:
        return refuse(f"{error}; --help lists the options")
    except KeyboardInterrupt:
        return refuse("interrupted", 130)


def _run(options: Options, files: Sequence[str]) -> int:
    for name, values in (("real", ("", "path")), ("example", ("", "toml", "yaml"))):
        if options.last(name, "") not in values:
            raise OptionError(f"--{name} accepts only the value {' or '.join(values[1:])}")
    if "help" in options or "example" in options:
        say(USAGE if "help" in options else written(parse(SMALL)[0], as_yaml=options.last("example", "") == "yaml"))
        return 0
    if "nb" in options:
        if options.operands or "real" in options:
            raise OptionError("--nb starts a simulated copy of a cloud, so it goes with neither a file nor --real")
        return open_copy(options)
    if "sb" in options or "outside" in options:
        raise OptionError("--sb and --outside need --nb")
    if files and "command" not in options and not any(file.lower().endswith((*SUFFIXES, SAVED_SUFFIX)) for file in files):
        return play_pages(files, options)
    if len(files) > 1:
        raise OptionError("the interactive lab accepts one topology file and no tutorial pages")
    if files and is_saved_lab(files[0]):
        if "real" in options:
            raise OptionError("a saved lab is simulated, so it does not go with --real")
        return open_saved(files[0], options)
    return open_prompt("".join(files), options)
