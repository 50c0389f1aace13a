"""Programs that show or configure the host itself: host name, kernel, packages and firewall."""

from __future__ import annotations

import re
from collections.abc import Callable
from fnmatch import fnmatchcase

from pyovn.cli.version import OVS_VERSION
from pyovn.lab.unix.shell import Outcome, Program, Shell
from pyovn.lab.unix.shell.arguments import ToolArguments, ToolError, parse, unsupported
from pyovn.lab.unix.system.absent import NO_PROCESSES
from pyovn.lab.world import uuid_source

PACKAGES = re.compile(
    r"(?:openvswitch|ovn|python3?-(?:openvswitch|ovs)|iproute|iputils|isc-dhcp|dhcp-client|curl|tcpdump|net-tools|"
    r"traceroute|netcat|nmap-ncat|iperf|bridge-utils|ethtool|sudo|python3?$|grep|sed|g?awk|coreutils|jq$|epel-release|"
    r"centos-release|software-properties|apt-transport)"
)
"""Matches the packages that can be "installed": the lab either has their programs or does not need them."""
INSTALLED = ("openvswitch-common", "openvswitch-switch", "ovn-central", "ovn-common", "ovn-host")
UP_TO_DATE = (
    "update",
    "upgrade",
    "dist-upgrade",
    "full-upgrade",
    "refresh",
    "makecache",
    "clean",
    "autoremove",
    "config-manager",
)
"""Package manager commands that succeed without doing anything."""
NEEDLESS = (
    "modprobe",
    "setenforce",
    "add-apt-repository",
    "subscription-manager",
    "update-alternatives",
    "depmod",
    "ldconfig",
    "sync",
)
"""Programs that succeed without doing anything, because the lab's hosts do not need these setup steps."""
KERNEL = "6.12.0-lab"
MODULES = ("openvswitch", "geneve", "vxlan", "nf_conntrack", "nf_nat", "veth")
CHAINS = {"filter": ("INPUT", "FORWARD", "OUTPUT"), "nat": ("PREROUTING", "INPUT", "OUTPUT", "POSTROUTING")}
HARMLESS = re.compile(r"-j ACCEPT|(?:^| )-(?:[FXZLSN]|P \w+ ACCEPT)\b|--(?:list|flush)")


def _seconds_of(date: str) -> int:
    """The time that `date -s` is given."""
    if not re.fullmatch(r"@[0-9]{1,12}", date):
        raise unsupported("dates other than @SECONDS")
    return int(date[1:])


def host_information(name: str, shell: Shell, now: Callable[[], float]) -> dict[str, Program]:
    """The programs of this module for one host, by command name."""
    new_uuid = uuid_source(f"uuidgen on {name}")

    def hostname(options: ToolArguments) -> str:
        if options.operands not in ([], [name], ["status"], ["set-hostname", name], ["hostname", name]):
            raise unsupported("changing a host's name")
        if "I" in options or "i" in options:
            return " ".join(re.findall(r"inet6? (\S+)/\d+ .*scope global", shell.call(["ip", "address"]).out))
        return "" if name in options.operands else name

    def uname(options: ToolArguments) -> str:
        parts = {"s": "Linux", "n": name, "r": KERNEL, "m": "x86_64", "o": "GNU/Linux"}
        return " ".join(text for letter, text in parts.items() if letter in options or "a" in options) or "Linux"

    def date(options: ToolArguments) -> str:
        if options.operands not in ([], ["+%s"]):
            raise unsupported("formats other than +%s")
        if "s" in options:
            shell.clock_offset_s = _seconds_of(options.given["s"]) - now()
        seconds = f"{now() + shell.clock_offset_s:.0f}"
        origin = "1970" if shell.clock_offset_s else "the network began"
        return seconds if options.operands else f"{seconds} s since {origin}"

    def nsenter(words: list[str], namespace: str, stdin: str) -> Outcome:
        if len(words) < 2 or not words[0].startswith("--net=") or words[1].startswith("-"):
            return Outcome(err=f"nsenter: {NO_PROCESSES}\n", status=1, absent=NO_PROCESSES)
        return shell.call(["ip", "netns", "exec", words[0].rpartition("/")[2], *words[1:]], namespace, stdin)

    facts: dict[str, tuple[Callable[[ToolArguments], str], str]] = {
        "hostname": (hostname, "Iifs"),
        "hostnamectl": (lambda options: hostname(options) and f" Static hostname: {name}", ""),
        "uuidgen": (lambda options: new_uuid(), "r"),
        "whoami": (lambda options: "root", ""),
        "id": (_id, "gnu"),
        "uname": (uname, "amnors"),
        "nproc": (lambda options: "2", ""),
        "uptime": (lambda options: f"up {now() / 60:.0f} min", ""),
        "lsmod": (
            lambda options: "\n".join(
                ["Module                  Size  Used by", *(f"{each:23} 16384  0" for each in MODULES)]
            ),
            "",
        ),
    }
    return {
        **{tool: _prints(tool, *declared) for tool, declared in facts.items()},
        "date": _prints("date", date, "", valued="s"),
        "nsenter": nsenter,
        "ethtool": ethtool,
        **{
            tool: _installer(OVS_VERSION)
            for tool in ("apt", "apt-get", "aptitude", "dnf", "yum", "zypper", "apk", "pacman")
        },
        **{tool: _query(OVS_VERSION) for tool in ("dpkg", "rpm", "dpkg-query", "apt-cache")},
        **dict.fromkeys(
            ("iptables", "ip6tables", "nft", "ufw", "firewall-cmd", "iptables-save", "netfilter-persistent"), firewall
        ),
        **dict.fromkeys(NEEDLESS, _accepted),
    }


def _prints(name: str, text: Callable[[ToolArguments], str], flags: str, valued: str = "") -> Program:
    """A program that parses its options and prints the line that `text` returns."""

    def program(words: list[str], namespace: str, stdin: str) -> Outcome:
        try:
            line = text(parse(words, flags, valued))
        except ToolError as error:
            return _refused(name, error)
        return Outcome(line and f"{line}\n")

    return program


def _refused(name: str, error: ToolError) -> Outcome:
    return Outcome(err=f"{name}: {error}\n", status=error.status, absent=error.absent)


def ethtool(words: list[str], namespace: str, stdin: str) -> Outcome:
    """ethtool(8). It accepts only turning offloads off, because the lab's devices have none."""
    if words[:1] in (["-K"], ["--offload"]) and "on" not in words:
        return Outcome()
    return _refused("ethtool", unsupported("anything but turning offloads off"))


def _accepted(words: list[str], namespace: str, stdin: str) -> Outcome:
    """A program that succeeds without doing anything."""
    return Outcome()


def _installer(release: str) -> Program:
    """A simulated package manager. The packages of Open vSwitch and OVN count as installed."""

    def program(words: list[str], namespace: str, stdin: str) -> Outcome:
        action, *names = [word for word in words if not word.startswith("-")] or [""]
        if action in ("list", "search", "info", "show"):
            return Outcome("".join(f"{package:40} {release} installed\n" for package in INSTALLED))
        if action in UP_TO_DATE:
            return Outcome()
        if action not in ("install", "reinstall", "localinstall", "add"):
            return _refused(action or "packages", unsupported("changes of packages other than installing them"))
        strange = [name for name in names if not PACKAGES.match(name.rpartition("/")[2])]
        lines = [f"{name} is already the newest version ({release}).\n" for name in names if name not in strange]
        missing = f"the lab has no {', '.join(strange)}" if strange else ""
        return Outcome("".join(lines), f"E: {missing}\n" if strange else "", 100 if strange else 0, missing)

    return program


def _query(release: str) -> Program:
    def program(words: list[str], namespace: str, stdin: str) -> Outcome:
        if not words or words[0] not in ("-l", "--list", "-q", "-qa", "-W", "policy"):
            return _refused(" ".join(words[:1]) or "packages", unsupported("anything but listing packages"))
        listed = [
            package for package in INSTALLED if any(fnmatchcase(package, pattern) for pattern in words[1:] or ["*"])
        ]
        return Outcome("".join(f"ii  {package:24} {release}\n" for package in listed), status=int(not listed))

    return program


def firewall(words: list[str], namespace: str, stdin: str) -> Outcome:
    """iptables(8) and similar programs.

    The lab has no packet filter, so commands that list, flush or allow succeed without effect, and all others fail.
    """
    line = " ".join(words)
    if "-L" in words or "--list" in words:
        table = words[words.index("-t") + 1] if "-t" in words[:-1] else "filter"
        header = "target     prot opt source               destination"
        return Outcome("\n".join(f"Chain {chain} (policy ACCEPT)\n{header}\n" for chain in CHAINS.get(table, ())))
    if (
        not words
        or HARMLESS.search(line)
        or re.search(r"\b(?:allow|disable|status|reload|list|save)\b|--add-(?:port|service)", line)
    ):
        return Outcome()
    why = "the lab's hosts have no packet filter"
    return Outcome(err=f"{why}: {line}\n", status=1, absent=why)


def _id(options: ToolArguments) -> str:
    if "n" in options:
        return "root"
    return "0" if options.every else "uid=0(root) gid=0(root) groups=0(root)"
