"""The lab's grep, sed, awk and other text tools, compared with the output of the real ones."""

from __future__ import annotations

import pytest

from pyovn.lab.unix.shell.outcome import TooMuch
from pyovn.lab.unix.text.regex import compile_regex
from tests.lab.host_shell import host_shell

ADDRESSES = """\
2: enp9s0: <BROADCAST,MULTICAST,UP> mtu 1500
    inet 192.168.2.41/24 brd 192.168.2.255 scope global enp9s0
    inet6 fe80::1/64 scope link
3: ens8: <BROADCAST,MULTICAST> mtu 1500
"""

CASES = [
    ("awk '$1 == \"inet\" {print $2} ' | cut -f1 -d /", "192.168.2.41\n"),
    ("grep -oE '[0-9]+(\\.[0-9]+){3}'", "192.168.2.41\n192.168.2.255\n"),
    ("grep -c inet", "2\n"),
    ("grep -v inet | wc -l", "2\n"),
    ("grep -w inet6", "    inet6 fe80::1/64 scope link\n"),
    ("grep -in -B1 ENS8", "3-    inet6 fe80::1/64 scope link\n4:3: ens8: <BROADCAST,MULTICAST> mtu 1500\n"),
    ("grep 'mtu\\|none' | awk -F': ' '{ print $2 }'", "enp9s0\nens8\n"),
    ("sed -n 's/^[0-9]*: \\([^:]*\\):.*/\\1/p'", "enp9s0\nens8\n"),
    ("sed -e '/inet/d' -e 's/BROAD//g;s/CAST/&S/2' | head -1", "2: enp9s0: <CAST,MULTICASTS,UP> mtu 1500\n"),
    ("sed '2,$d'", "2: enp9s0: <BROADCAST,MULTICAST,UP> mtu 1500\n"),
    ("sed -E '1!d; s|([a-z0-9]+): <(.*)> .*|\\2 \\1|'", "2: BROADCAST,MULTICAST,UP enp9s0\n"),
    ("awk '/inet/ { n += length($1); last = $NF } END { printf \"%d %s %.1f\\n\", n, last, n / 4 }'", "9 link 2.2\n"),
    (
        "awk 'NR % 2 { split($0, a); print a[1], NF; next } { x[$1]++ } END { for (k in x) print k }' | sort",
        "2: 5\n3:\ninet\ninet6 4\n",
    ),
    ("awk '{ gsub(/[^0-9]/, \"\"); print substr($0, 1, 3) }' | sort -n | uniq -c | tail -n 1", "      1 680\n"),
    ("tail -n +4 | tr -d '<>' | tr 'a-z' 'A-Z' | tr -s 'S'", "3: ENS8: BROADCAST,MULTICAST MTU 1500\n"),
    ("head -n 1 | tr ' ' '\\n' | sort -ru | tail -1", "1500\n"),
]


@pytest.mark.parametrize(("line", "printed"), CASES)
def test_text_tools_read_their_input_from_pipes(line: str, printed: str) -> None:
    shell = host_shell()
    shell.files.write("/tmp/addresses", ADDRESSES)
    assert shell.run(f"grep '' /tmp/addresses | {line}").out == printed


@pytest.mark.parametrize(
    ("pattern", "text", "found"),
    [
        ("a|ab|abc", "xabcd", (1, 4)),
        ("(a*)(ab)*", "aab", (0, 3)),
        ("^$", "", (0, 0)),
        ("[[:digit:]]{2,3}", "a12345", (1, 4)),
        ("x?y+", "xxyy", (1, 4)),
        ("[]a]+", "b]a]", (1, 4)),
        ("[^ ]+$", "a bc", (2, 4)),
        (r"\<vm\>", "vm1 vm", (4, 6)),
        ("nothing", "text", None),
    ],
)
def test_regex_search_finds_the_leftmost_longest_match(pattern: str, text: str, found: tuple[int, int] | None) -> None:
    match = compile_regex(pattern).search(text)
    assert (match and (match.start(), match.end())) == found


def test_pathological_regex_ends_quickly() -> None:
    assert compile_regex("(a*)*(a|aa)*(a+)+$").search("a" * 2000 + "b") is None
    with pytest.raises(TooMuch):
        compile_regex("((a{100}){100}){100}")


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("grep '['", "grep: Unmatched ["),
        ("sed 's/a/b'", "sed: unterminated `s' command"),
        ("sed 'w /tmp/x'", "sed: w: not a command that the lab's sed knows"),
        ("awk 'BEGIN { system(\"ls\") }'", "awk: system: not a function that the lab's awk knows"),
        ("awk 'BEGIN { print 1 > \"/tmp/x\" }'", "awk: print: the lab's awk writes to its output only"),
        ("awk '{ print $1'", "awk: syntax error: the program ends within an expression"),
        ("cut -z", "cut: invalid option -- 'z'; in the lab it takes -b -c -d -f -s"),
        ("head -n x", "head: invalid number of lines: ‘x’"),
        ("grep a /etc/passwd", "grep: /etc/passwd: No such file or directory"),
    ],
)
def test_invalid_arguments_print_one_error_and_exit_with_2(line: str, message: str) -> None:
    outcome = host_shell().run(line)
    assert (outcome.status, outcome.err) == (2, f"{message}\n")
