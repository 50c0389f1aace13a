"""Running whole tutorial pages: unsupported commands, bad files, limits and the report."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from pyovn.lab.__main__ import main
from pyovn.programs.lab import pages as lab_pages

PAGE = """\
# Two hosts

* node1 192.168.5.11 runs the databases
* node2 192.168.5.12

On all nodes:

```
# apt-get install -y openvswitch-switch ovn-host
# ovs-vsctl set open . external_ids:ovn-remote=tcp:192.168.5.11:6642 \\
    external_ids:ovn-encap-type=geneve \\
    external_ids:ovn-encap-ip=$(ip addr show ens3 | awk '$1 == "inet" {print $2}' | cut -f1 -d /) external_ids:system-id=$(hostname)
```

## A switch

```
node1 # ovn-sbctl show
Chassis "node2"
    hostname: "node2"
    Encap geneve
        ip: "192.168.5.12"
        options: {csum="true"}
Chassis "node1"
    hostname: "node1"
    Encap geneve
        ip: "192.168.5.11"
        options: {csum="true"}
node1 # ovn-nbctl ls-add net0
node1 # ovn-nbctl ls-add net0
node1 # reboot
```

On node2:

```
# ip netns add vm1
# ovs-vsctl add-port br-int vm1 -- set interface vm1 type=internal
```
"""  # noqa: E501


def write(folder: Path, data: bytes, name: str = "page.md") -> str:
    file = folder / name
    file.write_bytes(data)
    return str(file)


def test_page_is_run_and_each_command_gets_a_verdict(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--json", write(tmp_path, PAGE.encode())]) == 1
    (page,) = json.loads(capsys.readouterr().out)
    assert page["hosts"] == ["node1", "node2"]
    assert [(each["line"], each["host"], each["verdict"], each["why"]) for each in page["commands"]] == [
        (9, "node1", "as written", ""),
        (9, "node2", "as written", ""),
        (10, "node1", "as written", ""),
        (10, "node2", "as written", ""),
        (18, "node1", "as written", ""),
        (29, "node1", "as written", ""),
        (30, "node1", "refused", "ovn-nbctl: net0: a switch with this name already exists"),
        (31, "node1", "not to be had here", "a simulated host cannot be rebooted, and need not be"),
        (37, "node2", "as written", ""),
        (38, "node2", "as written", ""),
    ]
    assert page["commands"][6]["guess"] == "line 29 already created it"


SWITCH = "$ ovn-nbctl --wait=sb ls-add s -- lsp-add s p\n"
REPLY = "64 bytes from 127.0.0.1: icmp_seq={} ttl=64 time=0.5 ms\n"
PING = "$ ping 127.0.0.1\nPING 127.0.0.1 (127.0.0.1) 56(84) bytes of data.\n"
END = (
    "^C\n--- 127.0.0.1 ping statistics ---\n6 packets transmitted, {} received, {}% packet loss, time 5ms\n"
    "rtt min/avg/max/mdev = 1\n"
)
JUDGED = {
    "invented flows": (f"{SWITCH}$ ovn-sbctl lflow-list s\nbananas are yellow", 1, "a guess: OVN's flows"),
    "an invented column": (
        f"{SWITCH}$ ovn-nbctl --columns=name list logical_switch\nname : s\nbanana : yellow",
        1,
        "a guess: ",
    ),
    "more columns": (
        f"{SWITCH}$ ovn-nbctl --columns=name,acls list logical_switch\nname : s",
        0,
        "also prints the columns acls",
    ),
    "another value": (
        f"{SWITCH}$ ovn-nbctl --columns=name,acls,copp list logical_switch\nname : s\nacls : [a]",
        1,
        "differs",
    ),
    "a port that stays down": (
        f"{SWITCH}$ ovn-nbctl lsp-get-up p\ndown\n$ ovn-nbctl lsp-get-up p\nup",
        1,
        "a guess: the page shows this",
    ),
    "a ping that is cut short": (PING + REPLY.format(1), 0, "Pings: 1 shown, 1 run, 1 answered."),
    "a ping that is interrupted": (
        PING + "".join(map(REPLY.format, range(1, 7))) + END.format(6, 0),
        0,
        "all as written",
    ),
    "a ping with losses": (PING + "".join(map(REPLY.format, range(1, 4))) + END.format(3, 50), 1, "differs"),
    "a ping of another distance": (PING + REPLY.format(1).replace("ttl=64", "ttl=63"), 1, "differs"),
    "a failure that the page leaves out": (
        "$ ping -c 1 -s 2000 -M do -t 1 192.0.2.9\n...",
        1,
        "Pings: 1 shown, 0 run, 0 answered.",
    ),
    "a silence that the page leaves out": (
        "$ ip route add 192.0.2.0/24 dev ens3\n$ ping -c 1 192.0.2.9\n...",
        1,
        "1 run, 0 answered.",
    ),
    "a ping without output": ("$ ping -c 1 127.0.0.1 > /dev/null", 0, "Pings: 1 shown, 1 run, 1 answered."),
    "a time limit": ("$ timeout 2 tcpdump", 0, "all as written"),
}


@pytest.mark.parametrize("name", JUDGED)
def test_page_passes_only_if_its_output_matches_or_the_difference_is_verified(name, tmp_path, capsys):
    block, status, text = JUDGED[name]
    found = main(["-q", write(tmp_path, f"```\n{block}\n```\n".encode())])
    printed = capsys.readouterr().out
    assert (found, text in printed) == (status, True), printed


@pytest.mark.parametrize(
    ("rest", "status", "texts"),
    [
        (
            "Test:\n\n    # the other one\n\n    root@a:~# ping -c 1 127.0.0.1\n",
            0,
            ["Pings: 1 shown, 1 run, 1 answered."],
        ),
        ("Test:\n    root@a:~# ping -c 1 127.0.0.1\n", 1, ["Pings: 1 shown, 0 run", "left out: line 6"]),
        ("```yaml\novn-nbctl ls-add t\n```\n", 1, ["left out: line 6", "from the block at line 6"]),
        ("```\nsome output\n```\n", 0, ["all as written", "from the block at line 6"]),
    ],
)
def test_skipped_parts_of_a_page_are_reported(rest, status, texts, *, tmp_path, capsys):
    found = main(["-q", write(tmp_path, f"```\novn-nbctl ls-add s\n```\n\n{rest}".encode())])
    printed = capsys.readouterr().out
    assert found == status and all(text in printed for text in texts), printed


def test_last_sentence_above_a_block_selects_the_host(tmp_path, capsys):
    page = (
        "```\nhostA# true\nhostB# true\n```\n\nThe server runs on hostB. From hostA:\n\n```\n$ hostname\nhostA\n```\n"
    )
    assert main(["-q", write(tmp_path, page.encode())]) == 0, capsys.readouterr().out


FORMS = {
    "utf-8 with a byte-order mark": PAGE.encode("utf-8-sig"),
    "utf-16": PAGE.encode("utf-16"),
    "utf-16 without a byte-order mark": PAGE.encode("utf-16-le"),
    "utf-32": PAGE.encode("utf-32"),
    "an old code page": PAGE.replace("Two", "Zwölf").encode("latin-1"),
    "no-break spaces": PAGE.replace(" ", "\xa0").encode(),
    "colors of a terminal": PAGE.replace("node1 #", "\x1b[1;32mnode1\x1b[0m #").encode(),
    "crlf": PAGE.replace("\n", "\r\n").encode(),
    "cr": PAGE.replace("\n", "\r").encode(),
    "no last newline": PAGE.rstrip().encode(),
    "tabs": PAGE.replace("    ", "\t").encode(),
}


@pytest.mark.parametrize("form", FORMS)
def test_page_gives_the_same_results_in_every_file_format(
    form: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    main(["-q", write(tmp_path, FORMS[form], "PAGE.MD")])
    assert "PAGE.MD: 10 commands on 2 hosts: 8 as written, 1 refused, 1 unsupported." in capsys.readouterr().out


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"Text only.\n", "page.md: no command was found."),
        (b"", "page.md: no command was found."),
        (b"%PDF-1.7\n", "this is a PDF; save the page as text, Markdown or HTML"),
        (b"PK\x03\x04 docx", "this is a Word document or an archive; save the page as text, Markdown or HTML"),
        (bytes(range(32)) * 100, "this is not text; save the page as text, Markdown or HTML"),
    ],
)
def test_a_file_without_commands_fails(
    data: bytes, message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([write(tmp_path, data)]) == 1
    printed = capsys.readouterr()
    assert message in printed.out + printed.err


def test_commands_that_never_terminate_are_stopped(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    page = (
        "```\nnode1# while true; do echo a; done\nnode1# x=aaaa; while :; do x=$x$x; done\nnode1# sleep infinity\n```"
    )
    assert main(["-q", write(tmp_path, page.encode())]) == 1
    assert capsys.readouterr().out.count("stopped:") >= 3


@pytest.mark.parametrize(
    ("name", "size"),
    [("zones.md", "19 commands on 2"), ("functions.html", "13 commands on 2"), ("router.txt", "19 commands on 1")],
)
def test_markdown_html_and_plain_text_pages_are_run(name, size, capsys):
    status = main(["-q", str(Path(__file__).with_name("pages") / name)])
    printed = capsys.readouterr().out
    assert status == 0 and size in printed and "all as written" in printed, printed


@pytest.mark.parametrize(
    ("line", "limits", "why"),
    [
        (
            "while :; do ping -f -c 60000 127.0.0.1 > /dev/null; done",
            (1.5, 1000),
            "it did not end within 1.5 s of CPU time",
        ),
        ("x=a; for n in $(seq 19); do x=$x$x; done; echo ${x//a/$x}", (20, 200), "it needs more than 200 MB of memory"),
    ],
)
def test_command_that_exceeds_the_cpu_or_memory_limit_stops_the_page(
    line, limits, why, *, tmp_path, capsys, monkeypatch
):
    monkeypatch.setattr(lab_pages, "LIMITS", limits)
    assert main([write(tmp_path, f"[root@a ~]# {line}\n[root@a ~]# echo later".encode())]) == 1
    printed = capsys.readouterr().out
    assert f"stopped: line 1: {why}." in printed and "later" not in printed


def test_page_cannot_touch_real_files_or_send_escape_codes_to_the_terminal(tmp_path, capsys):
    (own := tmp_path / "own").write_text("untouched")
    lines = (
        f"cat {own}", f"sed -i s/u/x/ {own}", f"rm -rf {own}", f"awk 'BEGIN {{ system(\"rm {own}\") }}'",
        f"tcpdump -w {own}", f"pyovn graph -o {own}", f"ovsdb-tool create {own}.db",
        f"ovn-nbctl --log-file={own} ls-add a", "echo $'\\e[2J'",
    )  # fmt: skip
    main([write(tmp_path, "".join(f"[root@a ~]# {line}\n" for line in lines).encode())])
    printed = capsys.readouterr().out
    assert "untouched" not in printed and "\x1b" not in printed and "the lab failed" not in printed
    assert (own.read_text(), sorted(file.name for file in tmp_path.iterdir())) == ("untouched", ["own", "page.md"])


def test_lab_page_runs_only_its_console_blocks(tmp_path, capsys):
    page = b"```sh\npip install pyovn\n```\n\n```console\nnode3# hostname -I\n192.168.209.112\n```\n"
    assert main([write(tmp_path, page)]) == 0
    assert "1 command on 4 hosts, all as written" in capsys.readouterr().out
