"""Parsing of tutorial pages from the web: finding commands, assigning them to hosts, and comparing output."""

from __future__ import annotations

import pytest

from pyovn.lab.page.blocks import find_blocks, page_lines
from pyovn.lab.page.compare import compare, matches
from pyovn.lab.page.inventory import find_cast
from pyovn.lab.page.page import known_programs
from pyovn.lab.page.steps import Step, read_steps

KNOWN = known_programs()


def steps_of(text: str) -> list[Step]:
    return read_steps(find_blocks(page_lines(text), KNOWN), KNOWN)


def commands(text: str) -> list[tuple[str, str, tuple[str, ...]]]:
    return [(step.host, step.command, step.expected) for step in steps_of(text)]


PROMPTS = [
    ("node1# ovn-nbctl show", "node1"),
    ("node1 # ovn-nbctl show", "node1"),
    ("node1:~$ ovn-nbctl show", "node1"),
    ("[root@node1 ~]# ovn-nbctl show", "node1"),
    ("[root@node1 ovs]# ovn-nbctl show", "node1"),
    ("root@node1:/etc/ovn# ovn-nbctl show", "node1"),
    ("(venv) stack@node1:~/devstack$ ovn-nbctl show", "node1"),
    ("@node1 ~# ovn-nbctl show", "node1"),
    ("# ovn-nbctl show", ""),
    ("$ ovn-nbctl show", ""),
    ("~# ovn-nbctl show", ""),
    ("ovn-nbctl show", ""),
]


@pytest.mark.parametrize(("line", "host"), PROMPTS)
def test_commands_in_a_page_are_recognized_by_their_shell_prompts(line: str, host: str) -> None:
    expected = [(host, "ovn-nbctl show", ("switch 1 (net0)", "    port p1"))]
    block = f"{line}\nswitch 1 (net0)\n    port p1"
    indented = block.replace("\n", "\n    ")
    assert commands(f"Text.\n\n```\n{block}\n```\n\nMore text.") == expected
    assert commands(f"* a list\n\n  ```bash\n{indented}\n  ```\n".replace(line, f"    {line}")) == expected
    assert commands(f"Text::\n\n    {indented}\n\nMore text.") == expected
    assert commands(f"{block}\n") == expected
    assert commands(f"<html><body><p>Text</p><pre><code>{block}</code></pre><p>More</p></body></html>") == expected


def test_continuation_lines_form_one_command() -> None:
    text = """```
$ for i in 1 2; do
>   echo $i
> done
$ cat > /tmp/f <<END
a $ b
END
$ ovs-vsctl set open . \\
    external_ids:a=b
$ x="$(ovn-nbctl create DHCP_Options \\
cidr=10.0.0.0/24)"
```"""
    assert [step.command.count("\n") for step in steps_of(text)] == [2, 2, 1, 1]


@pytest.mark.parametrize(
    "text",
    [
        "Just text. ping is a program that sends packets.",
        "```xml\n<pre>$ ovs-vsctl show</pre>\n```",
        "```\nswitch 1 (net0)\n    port p1\n```",
        "```\n   |  client | 172.18.1.10/16\n   |  switch | outside\n```",
        "```\ntable=0, priority=100,in_port=5 actions=resubmit(,8)\n```",
        "```python\nprint('ovn-nbctl show')\n```",
        "# ip addresses\n\nSome text",
    ],
)
def test_prose_and_non_shell_code_blocks_yield_no_commands(text: str) -> None:
    assert commands(text) == []


def test_deeply_nested_command_is_parsed_as_one_step_without_a_recursion_error() -> None:
    assert len(steps_of("$ echo " + "$(" * 3000)) == 1


def test_hash_sign_is_recognized_as_a_prompt_or_a_comment() -> None:
    assert commands("```\n# ovn-nbctl ls-add a\n# #ovn-nbctl ls-add b\n# ovn-nbctl ls-list\n1 (a)\n```") == [
        ("", "ovn-nbctl ls-add a", ()),
        ("", "ovn-nbctl ls-list", ("1 (a)",)),
    ]
    assert commands("```\n# ovn-nbctl makes a switch\novn-nbctl ls-add a\n#ovn-nbctl ls-add b\n```") == [
        ("", "ovn-nbctl ls-add a", ())
    ]


def test_typographic_quotes_and_dashes_are_normalized() -> None:
    assert commands("```\n$ ovn-nbctl –wait=hv lsp-set-addresses p “00:00:00:00:00:01 10.0.0.1”\n```")[0][1] == (
        'ovn-nbctl --wait=hv lsp-set-addresses p "00:00:00:00:00:01 10.0.0.1"'
    )


def test_hosts_addresses_and_nics_are_inferred_from_the_page() -> None:
    text = """
* node1 192.168.5.11/24 is the central node
* node2 192.168.5.12/24

| client | 10.1.0.9/16 |

On node2:
```
# ovs-vsctl add-br br-ex
# ovs-vsctl add-port br-ex ens9
# ip netns add vm1
# ovs-vsctl set open . external_ids:ovn-remote=tcp:192.168.5.11:6642
# ovs-vsctl set open . external_ids:ovn-encap-ip=$(ip addr show enp7s0 | awk '/inet /{print $2}')
```
"""
    cast = find_cast(text, steps_of(text))
    assert cast.hosts == {"node1": "192.168.5.11", "node2": "192.168.5.12", "client": "10.1.0.9"}
    assert (cast.central, cast.uplink, cast.cards, cast.machines) == ("node1", "enp7s0", ("ens9",), {"client"})
    assert cast.named("on node1, node2 and much later client") == ["node1", "node2"]


@pytest.mark.parametrize(
    ("expected", "printed", "same"),
    [
        ("a\nb", "a\nb\n", True),
        ("a\nb", "b\na\n", True),
        ("a\nb", "a\nc\n", False),
        ("a\nb", "a\nb\nb\n", False),
        ("a\n…\nd", "a\nb\nc\nd\n", True),
        ("a\n…\nd", "a\nd\n", True),
        ("time=… ms", "time=0.5 ms\n", True),
        ("time=… ms", "time=0.5 s\n", False),
        ("1cb6a5cf-cc94-4d9d-ac12-875e7521aeb1 x", "00000000-cc94-4d9d-ac12-000000000000 x\n", True),
        ("1cb6a5cf-cc94-4d9d-ac12-875e7521aeb1 x", "nothing x\n", False),
        ("a (b) [c]", "a (b) [c]\n", True),
    ],
)
def test_output_comparison_for_lab_pages_ignores_only_line_order_uuids_and_wildcards(
    expected: str, printed: str, same: bool
) -> None:
    assert matches(tuple(expected.splitlines()), printed) is same


@pytest.mark.parametrize(
    ("expected", "printed", "missing", "added", "why"),
    [
        ('hostname: "node3"', "hostname: node3", "", "", ""),
        (
            "64 bytes from 10.0.0.1: icmp_seq=1 ttl=63 time=1.97 ms",
            "64 bytes from 10.0.0.1: icmp_seq=1 ttl=63 time=0.2 ms",
            "",
            "",
            "",
        ),
        ("a\n...\nd", "a\nb\nd", "", "", ""),
        ("port p1   # <- here it is", "port p1", "", "", ""),
        ("name : a", "name : a\npeer : []", "", "peer : []", "the lab also prints the columns peer"),
        ("a", "b", "a", "b", ""),
        ("TYPE  IP", "TYPE  MATCH  IP", "TYPE  IP", "TYPE  MATCH  IP", "the lab's table has more columns"),
    ],
)
def test_comparison_for_web_pages_ignores_output_that_varies_between_runs(
    expected: str, printed: str, missing: str, added: str, why: str
) -> None:
    difference = compare(tuple(expected.splitlines()), printed)
    assert ("\n".join(difference.missing), "\n".join(difference.added), difference.why) == (missing, added, why)
