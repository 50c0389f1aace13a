"""`ovs-pki`: keys and certificates for TLS between hosts, databases and controllers (ovs-pki(8))."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path

from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option, Options, parse_options
from pyovn.cli.version import version_text
from pyovn.command_io.ending import entry_point
from pyovn.runtime import pki
from pyovn.runtime.pki import PkiError

NAME = "ovs-pki"
DIRECTORY = "/var/lib/openvswitch/pki"
MIN_BITS = pki.BITS

HELP = f"""\
ovs-pki: makes keys and certificates for TLS between hosts, databases and controllers
usage: ovs-pki [OPTIONS] COMMAND [ARG...]

Commands:
  init                  create a CA for switches and one for controllers
  req+sign NAME [TYPE]  make NAME-privkey.pem and NAME-cert.pem; TYPE is switch (default) or controller
  req NAME              make a key and the request NAME-req.pem
  sign NAME [TYPE]      sign NAME-req.pem
  verify NAME [TYPE]    check that NAME-cert.pem was signed by the CA, and is not revoked
  fingerprint FILE      print a file's fingerprint
  self-sign NAME        sign NAME-req.pem with NAME-privkey.pem

Options:
  -d, --dir=DIR         directory of the CAs (default: {DIRECTORY})
  -B, --bits=N          bits of new keys (default: 2048)
  -b, --batch           sign without asking about the fingerprint
  -f, --force           overwrite files
  -u, --unique          use NAME without adding an id (always so for names of over 24 characters)
  -h, --help            show this
  -V, --version         display version information
"""

OPTIONS = (
    Option("dir", "required", short="d"), Option("bits", "required", short="B"), Option("batch", short="b"),
    Option("force", short="f"), Option("unique", short="u"), Option("key", "required", short="k"),
    Option("log", "required", short="l"), Option("help", short="h"), Option("version", short="V"),
)  # fmt: skip


@entry_point
def main() -> int:
    return run(sys.argv[1:])


def run(arguments: Sequence[str]) -> int:
    """Run a command line; returns the exit status."""
    try:
        options = parse_options(arguments, OPTIONS)
        if "help" in options:
            sys.stdout.write(HELP)
        elif "version" in options:
            sys.stdout.write(version_text(NAME))
        else:
            command(options)
    except BrokenPipeError:
        raise
    except (OptionError, PkiError, OSError) as error:
        sys.stderr.write(f"{NAME}: {error}\n")
        return 1
    return 0


def _bits(options: Options) -> int:
    text = options.last("bits", str(MIN_BITS))
    if not text.isdecimal() or int(text) < MIN_BITS:
        raise PkiError(f"argument to -B or --bits must be at least {MIN_BITS}")
    if options.last("key", "rsa") != "rsa":
        raise PkiError("only RSA keys are supported, because TLS 1.3 has no DSA")
    return int(text)


def command(options: Options) -> None:
    """Run the command that the operands name."""
    place = Path(options.last("dir", DIRECTORY))
    force = "force" in options
    match options.operands:
        case ("init",):
            pki.make_authorities(place, _bits(options), force=force)
        case ("req", name):
            pki.request(name, _bits(options), force=force, is_unique="unique" in options)
            sys.stdout.write(pki.fingerprint(f"{name}-req.pem"))
        case ("sign", name, *kind):
            sys.stdout.write(pki.fingerprint(f"{name}-req.pem"))
            if "batch" not in options and not _is_confirmed():
                raise PkiError("Match failure, aborting")
            pki.sign(name, place, _kind(kind), force=force)
        case ("req+sign", name, *kind):
            pki.authority_of(place, _kind(kind))
            pki.request(name, _bits(options), force=force, is_unique="unique" in options)
            pki.sign(name, place, _kind(kind), force=force)
            sys.stdout.write(pki.fingerprint(f"{name}-req.pem"))
        case ("verify", name, *kind):
            sys.stdout.write(pki.verify(name, place, _kind(kind)))
        case ("fingerprint", file):
            sys.stdout.write(pki.fingerprint(file))
        case ("self-sign", name):
            pki.self_sign(name, force=force)
        case ():
            raise PkiError("missing command name; use --help for help")
        case _:
            raise PkiError(
                f"{' '.join(options.operands)}: unknown command or wrong number of arguments; use --help for help"
            )


def _is_confirmed() -> bool:
    try:
        return input("Does fingerprint match? (yes/no)\n") == "yes"
    except EOFError:
        return False


def _kind(words: Sequence[str]) -> str:
    if len(words) > 1:
        raise PkiError(f"{words[1]}: one argument too many")
    return words[0] if words else "switch"


if __name__ == "__main__":
    sys.exit(main())
