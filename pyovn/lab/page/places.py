"""Decides on which hosts each command of a page runs."""

from __future__ import annotations

import re

from pyovn.lab.page.inventory import ALL, Inventory
from pyovn.lab.page.steps import Step
from pyovn.lab.site import LabSite

DATABASES = re.compile(r"\bovn-(?:ic-)?(?:nb|sb)ctl\b|\bovn-trace\b")
_NAMESPACE = re.compile(r"\bip\s+(?:netns\s+exec|-n|-netns)\s+(\S+)|\bnsenter\s+.*--net=/\S+/(\S+)")
_SWITCH = re.compile(r"\bov[ns]-")
_ON = re.compile(r"\bon |^\W*from |\bfrom (?=\S+:$)", re.IGNORECASE)
_LETTERED = re.compile(r"\W*(?i:on )?(?i:node|host|server) ([A-Z])\W*")
FILLERS = 3
"""The maximum number of words between `on` and a host name."""
LABEL = 80
"""The maximum length of a text in which a phrase such as `all nodes` selects every host."""


class Places:
    """Assigns each command to hosts.

    It uses the prompt, the text above the command, and the namespace or databases that the command needs.
    """

    def __init__(self, cast: Inventory, site: LabSite, steps: list[Step]) -> None:
        self.cast = cast
        self.site = site
        self._shown = {
            found[1] or found[2]: step.host
            for step in steps
            if step.host and (found := _NAMESPACE.search(step.command))
        }
        """For each network namespace, the host whose prompt the page shows for commands in that namespace."""
        self._last: tuple[int, list[str]] = (-1, [])

    def of(self, step: Step) -> list[str]:
        """The hosts on which a command is run."""
        if named := next(filter(self._exists, (step.host, step.host.partition(".")[0])), ""):
            hosts = [named]
        else:
            hosts = self._hosts_above(step) or (
                list(self.site.addresses) if ALL.search(step.host.replace("-", " ")) else []
            )
            if hosts:
                self._last = step.section, hosts
            elif self._last[0] == step.section:
                hosts = self._last[1]
            hosts = self._able(step.command, hosts or self._using(step.command) or [self.cast.central])
        return hosts

    def _exists(self, name: str) -> bool:
        return name in self.site.shells()

    def _using(self, command: str) -> list[str]:
        """For a command that creates a namespace or moves a device into one, the host on which the page later uses that
        namespace.
        """
        found = re.search(r"\bnetns (?:add )?(\S+)", command)
        return list(filter(self._exists, [self._shown.get(found[1], "")])) if found else []

    def _hosts_above(self, step: Step) -> list[str]:
        """The hosts that the nearest text above the step names. Empty if no text above it names a host."""
        for text in step.above:
            if named_hosts := self._hosts_in_text(text):
                return named_hosts
            named = [name for name in self.cast.named(text) if self._exists(name)]
            if named:
                return named
            if (lettered := _LETTERED.fullmatch(text)) and (place := ord(lettered[1]) - ord("A")) < len(
                self.site.addresses
            ):
                return [sorted(self.site.addresses)[place]]
            if len(text) <= LABEL and ALL.search(text):
                return list(self.site.addresses)
        return []

    def _hosts_in_text(self, text: str) -> list[str]:
        """The hosts that follow `on` or `from` in the last sentence that names hosts this way.

        For `… connects to node1. On node2, run:`, this is node2.
        """
        for sentence in reversed(text.split(". ")):
            for rest in (sentence[found.end() :] for found in _ON.finditer(sentence)):
                named = self.cast.named(rest)
                if ALL.match(rest):
                    return list(self.site.addresses)
                if named and len(rest[: rest.index(named[0])].split()) <= FILLERS:
                    return named
        return []

    def _able(self, command: str, hosts: list[str]) -> list[str]:
        """Narrow `hosts` to those that have the namespace, the databases or the Open vSwitch that the command needs.

        If none of them does, choose another host that does.
        """
        nodes = self.site.addresses
        if match := _NAMESPACE.search(command):
            name = match[1] or match[2]
            having = [host for host in nodes if name in self.site.sh(host, "ip netns list").out.split()]
            return [host for host in hosts if host in having] or having[:1] or hosts
        if DATABASES.search(command):
            return [host for host in hosts if host in nodes and self.cast.has_zones] or [self.cast.central]
        if _SWITCH.search(command):
            return [host for host in hosts if host in nodes] or [self.cast.central]
        return hosts
