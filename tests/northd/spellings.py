"""Gives generated spellings of addresses to ovn-nbctl and ovn-northd, and notes how each program reads them.

`PYOVN_REFERENCE=DIR python -m tests.northd.spellings` records upstream's readings for `RECORDED_SEED`.
"""

from __future__ import annotations

import json
import random
import re
import shlex
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from ipaddress import IPv6Address
from pathlib import Path
from typing import NamedTuple

from tests.cli.beside import Result
from tests.northd.reference import central, program

RECORDING = Path(__file__).with_name("spellings.json")
RECORDED_SEED = 1
REFUSED = "refused"

Run = Callable[..., Result]
"""Runs a program with its arguments."""


class Spelling(NamedTuple):
    form: str
    """The name of the rule that made the text."""
    text: str
    version: int


def _ipv4_forms(draw: random.Random) -> dict[str, str]:
    last = draw.randrange(10, 100)
    front = f"10.{draw.randrange(1, 100)}.{draw.randrange(1, 100)}"
    ip = f"{front}.{last}"
    length = draw.randrange(9, 32)
    host_bits = 0xFFFFFFFF >> length
    return {
        "plain": ip,
        "length": f"{ip}/{length}",
        "full length": f"{ip}/32",
        "length with a leading zero": f"{ip}/0{length}",
        "length out of range": f"{ip}/{draw.randrange(33, 200)}",
        "netmask": f"{ip}/{'.'.join(map(str, (0xFFFFFFFF ^ host_bits).to_bytes(4)))}",
        "wildcard mask": f"{ip}/{'.'.join(map(str, host_bits.to_bytes(4)))}",
        "mask with a gap": f"{ip}/255.0.255.0",
        "leading zero": f"{front}.0{last}",
        "leading zero and length": f"0{ip}/{length}",
        "octet out of range": f"{front}.{256 + last}",
        "sign": f"{front}.+{last}",
        "inner space": f"{ip}/ {length}",
        "too short": front,
        "too long": f"{ip}.1",
        "hexadecimal": f"{front}.{last:#x}",
        "other digits": f"{front}.\N{ARABIC-INDIC DIGIT THREE}",
        "port": f"{ip}:{draw.randrange(1, 65536)}",
        "port with a leading zero": f"{ip}:0{last}",
        "port out of range": f"{ip}:{draw.randrange(65536, 99999)}",
        "port in other digits": f"{ip}:\N{SUPERSCRIPT TWO}",
        "empty port": f"{ip}:",
        **_common_forms(ip, last),
    }


def _ipv6_forms(draw: random.Random) -> dict[str, str]:
    last = draw.randrange(0xA0, 0xFFFF)
    front = f"fd00:{draw.randrange(1, 0xFFF):x}"
    ip = f"{front}::{last:x}"
    length = draw.randrange(17, 128)
    host_bits = (1 << 128 - length) - 1
    return {
        "plain": ip,
        "upper case": ip.upper(),
        "all groups": IPv6Address(ip).exploded,
        "dotted end": f"{front}::1.2.3.{last % 256}",
        "dotted beginning": f"253.0.0.1::{last:x}",
        "length": f"{ip}/{length}",
        "full length": f"{ip}/128",
        "length out of range": f"{ip}/{draw.randrange(129, 300)}",
        "netmask": f"{ip}/{IPv6Address((1 << 128) - 1 - host_bits)}",
        "wildcard mask": f"{ip}/{IPv6Address(host_bits)}",
        "two gaps": f"{ip}::1",
        "long group": f"{front}::0{last:04x}",
        "too short": f"{front}:{last:x}",
        "zone and length": f"{ip}%nowhere0/{length}",
        "numeric zone": f"{ip}%{draw.randrange(1, 9)}",
        **_common_forms(ip, last % 1000 + 1),
    }


def _common_forms(ip: str, port: int) -> dict[str, str]:
    return {
        "leading space": f" {ip}",
        "trailing space": f"{ip} ",
        "trailing slash": f"{ip}/",
        "zone": f"{ip}%nowhere0",
        "match after a zone": f"{ip}%x || 1",
        "brackets": f"[{ip}]",
        "brackets and port": f"[{ip}]:{port}",
        "open bracket": f"[{ip}",
        "brackets without a colon": f"[{ip}]{port}",
    }


def spellings(seed: int) -> list[Spelling]:
    """One spelling of each form, with random numbers."""
    draw = random.Random(seed)
    ipv4 = [Spelling(form, text, 4) for form, text in _ipv4_forms(draw).items()]
    return ipv4 + [Spelling(form, text, 6) for form, text in _ipv6_forms(draw).items()]


NETWORK = (
    "lr-add r -- set Logical_Router r options:chassis=h -- lrp-add r p 02:00:00:00:00:01 10.0.0.1/8 fd00::1/16 "
    "-- ls-add s -- lsp-add s vm -- lb-add lb 192.0.2.1 192.0.2.2 -- ls-lb-add s lb"
)


class Command(NamedTuple):
    """A command of ovn-nbctl, and the column in which it stores the address."""

    words: str
    table: str
    column: str


COMMANDS = {
    "route prefix": Command("lr-route-add r {text} {other}", "Logical_Router_Static_Route", "ip_prefix"),
    "route next hop": Command("lr-route-add r {other} {text}", "Logical_Router_Static_Route", "nexthop"),
    "policy next hop": Command("lr-policy-add r 1 ip reroute {text}", "Logical_Router_Policy", "nexthops"),
    "NAT external": Command("lr-nat-add r dnat {text} {other}", "NAT", "external_ip"),
    "SNAT logical": Command("lr-nat-add r snat {other} {text}", "NAT", "logical_ip"),
    "port network": Command("lrp-add r new 02:00:00:00:00:02 {text}", "Logical_Router_Port new", "networks"),
    "VIP": Command("lb-add new {text} {endpoint}", "Load_Balancer new", "vips"),
    "backend": Command("lb-add new {endpoint} {text}", "Load_Balancer new", "vips"),
    "DHCP subnet": Command("dhcp-options-create {text}", "DHCP_Options", "cidr"),
    "static MAC binding": Command("static-mac-binding-add p {text} 02:00:00:00:00:03", "Static_MAC_Binding", "ip"),
}


class Column(NamedTuple):
    """Commands that write an address without checking it, and the stage whose flows show how ovn-northd read it."""

    words: str
    datapath: str
    stage: str


def _child(table: str, values: str, column: str) -> str:
    return f"--id=@new create {table} {values} -- set Logical_Router r {column}=@new"


def _route(values: str) -> Column:
    words = _child("Logical_Router_Static_Route", f"{values} output_port=p", "static_routes")
    return Column(words, "r", "lr_in_ip_routing")


COLUMNS = {
    "route prefix": _route("ip_prefix={text} nexthop={other}"),
    "route next hop": _route("ip_prefix={other} nexthop={text}"),
    "SNAT logical": Column(_child("NAT", "type=snat external_ip={other} logical_ip={text}", "nat"), "r", "lr_out_snat"),
    "port network": Column("set Logical_Router_Port p networks={text}", "r", "lr_in_ip_routing"),
    "VIP": Column("set Load_Balancer lb vips={{{text}={endpoint}}}", "s", "ls_in_lb"),
    "backend": Column("set Load_Balancer lb vips={{{endpoint}={text}}}", "s", "ls_in_lb"),
}
UNDO = (
    "clear Logical_Router r static_routes nat -- clear Load_Balancer lb vips "
    """-- set Logical_Router_Port p 'networks=10.0.0.1/8,"fd00::1/16"'"""
)


def _filled(words: str, spelling: Spelling, quote: Callable[[str], str]) -> list[str]:
    """The words with the spelling, and with a valid address and endpoint that suit it."""
    other = "10.0.0.2" if spelling.version == 4 else "fd00::2"
    endpoint = other
    if "port" in spelling.form and spelling.form != "empty port":
        endpoint = f"{other}:80" if spelling.version == 4 else f"[{other}]:80"
    values = {"text": quote(spelling.text), "other": quote(other), "endpoint": quote(endpoint)}
    return [word.format(**values) for word in words.split()]


def nbctl_reading(run: Run, command: Command, spelling: Spelling) -> str:
    """The value that a command would store, or `REFUSED`."""
    listing = [f"--columns={command.column}", "list", *command.table.split()]
    result = run("ovn-nbctl", "--dry-run", "--bare", *_filled(command.words, spelling, str), "--", *listing)
    return REFUSED if result.status else result.out.strip()


_ADDRESS = re.compile(r"(?<![\w.])(?:[\d.+]+\.\d+\.\+?\d+|\[?[0-9a-f]*:[0-9a-f]*:)[^ ;)]*", re.IGNORECASE)


def write(run: Run, column: Column, spelling: Spelling) -> None:
    """Put a spelling into a column, and remove the previous one from whichever column has it."""
    words = _filled(column.words, spelling, lambda text: json.dumps(text, ensure_ascii=False))
    result = run("ovn-nbctl", "--wait=sb", "--timeout=30", *shlex.split(UNDO), "--", *words)
    assert result.status == 0, result.err


def addresses_in_flows(run: Run, column: Column) -> set[str]:
    lines = run("ovn-sbctl", "lflow-list", column.datapath).out.splitlines()
    in_stage = [line for line in lines if re.search(rf"\({column.stage} *\)", line)]
    return set(_ADDRESS.findall("\n".join(in_stage)))


def nbctl_readings(run: Run, seed: int) -> dict[str, dict[str, str]]:
    """The reading of each spelling, by command."""
    return {
        name: {spelling.text: nbctl_reading(run, command, spelling) for spelling in spellings(seed)}
        for name, command in COMMANDS.items()
    }


def northd_readings(run: Run, name: str, seed: int) -> Iterator[tuple[Spelling, str]]:
    """The addresses that each spelling adds to the flows, or `REFUSED`. A spelling is in its row when it is yielded."""
    column = COLUMNS[name]
    run("ovn-nbctl", "--wait=sb", *shlex.split(UNDO))
    usual = addresses_in_flows(run, column)
    for spelling in spellings(seed):
        write(run, column, spelling)
        yield spelling, " ".join(sorted(addresses_in_flows(run, column) - usual)) or REFUSED


@contextmanager
def upstream() -> Iterator[Run]:
    with central() as node:
        environment = {**node.environment, "OVN_NB_DB": node.remote("nb"), "OVN_SB_DB": node.remote("sb")}

        def run(name: str, *words: str) -> Result:
            done = subprocess.run([program(name), *words], env=environment, capture_output=True, text=True, timeout=60)
            return Result(done.returncode, done.stdout, done.stderr)

        yield run


def upstream_readings(seed: int) -> dict[str, dict[str, dict[str, str]]]:
    """Upstream's readings by program, place and text."""
    with upstream() as run:
        run("ovn-nbctl", *NETWORK.split())
        of_nbctl = nbctl_readings(run, seed)
        of_northd = {
            name: {spelling.text: reading for spelling, reading in northd_readings(run, name, seed)} for name in COLUMNS
        }
    return {"ovn-nbctl": of_nbctl, "ovn-northd": of_northd}


if __name__ == "__main__":
    RECORDING.write_text(json.dumps(upstream_readings(RECORDED_SEED), indent=0) + "\n")
