"""The interactive prompt of `pyovn lab`.

A line begins with the name of a host, the name of a VM, or one of the `COMMANDS`.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from pyovn.core.listing import some_of
from pyovn.core.mistake import Failed, Mistake
from pyovn.lab import vm_command
from pyovn.lab.cloud import Cloud, listed
from pyovn.lab.compute import Compute
from pyovn.lab.databases import LONGEST_WAIT_S
from pyovn.lab.files import FileError
from pyovn.lab.lab_file import SUFFIX as SAVED_SUFFIX
from pyovn.lab.lab_file import saved
from pyovn.lab.link import describe
from pyovn.lab.network import Network
from pyovn.lab.ping_all import ping_table
from pyovn.lab.prompt_words import changes, completions, is_ovn_program, may_change_northbound, with_addresses
from pyovn.lab.topology_file import SUFFIXES
from pyovn.lab.unix.shell import NO_SUCH_PROGRAM, Outcome
from pyovn.lab.vm import Vm
from pyovn.topology.file import Topology
from pyovn.topology.formats import written
from pyovn.topology.names import OUTSIDE

STARTING_S = 1.0
"""The seconds that the prompt waits for a real iperf3 server or tcpdump to start."""
NOTICEABLE_S = 0.1
IPERF_PORT = 5299
PASTED_PROMPT = "lab> "


@dataclass(slots=True)
class Watched:
    """A running tcpdump that writes a capture file on a host.

    The prompt shows the file's new packets after each command line.
    """

    host: str
    pid: str
    reading: str
    """The command line that prints the file."""
    file: str = ""
    shown: int = 0

    def end(self, cloud: Cloud) -> None:
        if not isinstance(cloud, Network):
            cloud.sh(self.host, f"kill {self.pid}")
            return
        # The job of a simulated VM migrates with it, and gets another process id there.
        for host in cloud.shells():
            cloud.sh(host, f"pkill -f {self.file}")


def _no_files(name: str, data: bytes) -> None:
    raise Mistake("this lab session cannot write files")


@dataclass(slots=True)
class Prompt:
    """The interactive prompt of one network, with its history and running captures."""

    cloud: Compute
    topology: Topology | None
    """The topology file from which the network was built; None for a copy of a cloud."""
    write_file: Callable[[str, bytes], None] = _no_files
    """Writes a file on the real file system, outside the lab."""
    is_watched: bool = False
    """Whether programs of a real network write directly to the terminal while they run."""
    open_map: Callable[[], str] | None = None
    """Starts the web server for the network map, and returns its URL."""
    typed: list[str] = field(default_factory=list)
    """The lines that changed the configuration, which `save` writes to the topology file."""
    captures: dict[str, Watched] = field(default_factory=dict)

    def introduction(self) -> str:
        """The greeting for a new user."""
        vms = list(self.cloud.vms) or [name for name, _, _ in self.cloud.dormant_vms()[:2]]
        ideas = [f"{vms[0]} ping -c 3 {vms[-1]}", "pingall"] if vms else []
        return (
            f"{show(self, []).out}\n"
            f"Try:  {'    '.join([*ideas, f'{self.cloud.hosts()[-1]} ovs-vsctl show', 'graph', 'help'])}\n"
        )

    def run(self, line: str) -> Outcome:
        first, rest = [*line.strip().removeprefix(PASTED_PROMPT).split(None, 1), "", ""][:2]
        if not first or first.startswith("#"):
            return Outcome()
        waited_before_s = self.cloud.waited_s
        try:
            outcome = self._dispatch(first, rest.strip())
        except (Mistake, Failed) as error:
            outcome = Outcome(err=f"{str(error).strip()}\n", status=1)
        if not isinstance(self.cloud, Network):
            # Waiting for real hosts writes a row. So the line that has changed something waits, and not the next one.
            self.cloud.catch_up()
        notes = "".join(f"note: {note}\n" for note in self.cloud.take_notes())
        waited_s = self.cloud.waited_s - waited_before_s
        if waited_s >= NOTICEABLE_S:
            notes += f"note: {waited_s:.1f} s have passed while the lab waited for hosts and VMs\n"
        return Outcome(err=notes) + outcome + Outcome("".join(self._captured()), status=outcome.status)

    def complete(self, line: str) -> list[str]:
        """The Tab completions for the last word of a line."""
        return completions(self.cloud, [*COMMANDS, "exit"], line)

    def _dispatch(self, first: str, rest: str) -> Outcome:
        if first.endswith("#") and self.cloud.has(first.removesuffix("#")):
            # The line was pasted from the manual, with the prompt of a host.
            return self._run_on(first.removesuffix("#"), rest)
        is_program = first == "pyovn" or is_ovn_program(first)
        is_command = first in COMMANDS or is_program
        if first in self.cloud.vms or first in self.cloud.shells() or (not is_command and self.cloud.has(first)):
            return self._run_on(first, rest)
        if first in COMMANDS:
            return COMMANDS[first].run(self, _words(rest))
        if is_program:
            return self._run_on(self.cloud.hosts()[0], f"{first} {rest}")
        fact = (
            f"{first}: not a host, VM or command; the hosts and VMs are {listed(self.cloud.names())}; "
            "`help` lists the commands"
        )
        return Outcome(err=f"{fact}\n", status=NO_SUCH_PROGRAM)

    def _run_on(self, name: str, command: str) -> Outcome:
        if not command:
            raise Mistake(f"{name}: a command is required, for example `{name} ip addr`")
        self.cloud.catch_up()
        if (test := re.fullmatch(r"iperf3? +(\S+)(.*)", command)) and self.cloud.has(test[1]):
            return self._iperf(name, test[1], test[2])
        command = with_addresses(self.cloud, command)
        if self.topology is not None and may_change_northbound(command):
            return self._run_on_northbound(name, command)
        outcome = self._execute(name, command)
        if outcome.status == 0 and changes(command):
            self.typed.append(f"{name} {command}")
        return outcome

    def _execute(self, name: str, command: str) -> Outcome:
        run = self.cloud.show if self.is_watched else self.cloud.sh
        return run(name, command)

    def _run_on_northbound(self, name: str, command: str) -> Outcome:
        """Run a line, and note it for the topology file if it has changed the northbound database, even if it has
        failed afterwards.
        """
        from pyovn.lab.saved.topology import configuration_of, without_uuids

        try:
            before = configuration_of(self.cloud.northbound())
            repeatable = without_uuids(self.cloud.northbound(), command)
        except Failed:
            # The central node of a real network is stopped.
            return self._execute(name, command)
        outcome = self._execute(name, command)
        has_changed = configuration_of(self.cloud.northbound()) != before
        if has_changed or (outcome.status == 0 and changes(command)):
            self.typed.append(f"{name} {repeatable}" + (" || true" if outcome.status else ""))
        return outcome

    def _iperf(self, client: str, server: str, options: str) -> Outcome:
        pid = self.cloud.must(server, f"iperf3 -s -p {IPERF_PORT} > /dev/null 2>&1 & echo $!").strip()
        try:
            _await_start(self.cloud)
            return self._run_on(client, f"iperf3 -c {server} -p {IPERF_PORT}{options or ' -t 3'}")
        finally:
            self.cloud.sh(server, f"kill {pid}")

    def _captured(self) -> Iterator[str]:
        for name, capture in self.captures.items():
            lines = self.cloud.sh(capture.host, capture.reading).out.splitlines()[capture.shown :]
            capture.shown += len(lines)
            yield from (f"[{name}] {line}\n" for line in lines)


def _await_start(cloud: Cloud) -> None:
    cloud.wait(0 if isinstance(cloud, Network) else STARTING_S)


def _words(text: str) -> list[str]:
    try:
        return shlex.split(text, comments=True)
    except ValueError as error:
        raise Mistake(str(error).lower()) from None


def _printed(lines: list[str], status: int = 0) -> Outcome:
    return Outcome("".join(f"{line.rstrip()}\n" for line in lines), status=status)


def show(prompt: Prompt, words: list[str]) -> Outcome:
    """List the hosts with their VMs, the switches and the routers."""
    cloud = prompt.cloud
    dormant = cloud.dormant_vms()
    lines = []
    for host in (name for name in cloud.names() if cloud.is_host(name)):
        names = [_vm_text(vm) for vm in cloud.vms.values() if vm.host == host]
        waiting = [name for name, its_host, _ in dormant if its_host == host]
        lines.append(f"host {host}{_state_of(cloud, host)}: {_vms_text(names, waiting)}")
    for name in cloud.shells():
        if not cloud.is_host(name) and not (name == OUTSIDE and name in cloud.switches):
            lines.append(f"machine {name}: {', '.join(map(str, cloud.find(name).addresses)) or 'no address'}")
    for name, switch in cloud.switches.items():
        names = [f"the machine {name} ({switch.numbered(1)[0]})"] if name == OUTSIDE and switch.subnets else []
        names += (vm.name for vm in cloud.vms.values() if vm.switch == switch)
        waiting = [name for name, _, its_switch in dormant if its_switch == switch]
        lines.append(
            f"switch {' '.join([cloud.shown_name(name), *map(str, switch.subnets)])}: {_vms_text(names, waiting)}"
        )
    for name, gateway in cloud.routers.items():
        lines.append(f"router {cloud.shown_name(name)}" + (_gateway_text(cloud, name) if gateway else ""))
    return _printed(lines)


def _gateway_text(cloud: Cloud, router: str) -> str:
    hosts = cloud.serving_hosts(router)
    return f", with its gateway on {' and '.join(hosts)}" if hosts else ", whose gateway no host serves"


def _vm_text(vm: Vm) -> str:
    if not vm.is_running:
        return f"{vm.name} (stopped)"
    migration = f", migrating to {vm.target}" if vm.target else ""
    return f"{vm.name} ({vm.address or vm.mac}{migration})"


def _state_of(cloud: Cloud, host: str) -> str:
    if host in cloud.stopped:
        return " (off)"
    return "" if host in cloud.addresses else " (starts on demand)"


def _vms_text(started: list[str], dormant: list[str]) -> str:
    parts = [", ".join(started)] if started else []
    if dormant:
        parts.append(f"{some_of(dormant)} on demand")
    return "; ".join(parts) or "no VMs"


def add_vm(prompt: Prompt, words: list[str]) -> Outcome:
    """Start a VM on an existing port, or on a new port of a switch."""
    if words and words[0] in COMMANDS:
        raise Mistake(f"{words[0]} is a command of the prompt; choose another name")
    vm = prompt.cloud.run_vm_command(words)
    prompt.typed.append(" ".join(["vm", *words]))
    addresses = ", ".join(map(str, vm.addresses)) or "no address"
    network = vm.switch.physical_network
    warning = ""
    if network and network not in prompt.cloud.bridge_mappings(vm.host):
        warning = f"warning: {vm.host} does not reach the physical network {network}\n"
    return Outcome(f"{vm.name} runs on {vm.host}, with {addresses}\n", warning)


def ping_all(prompt: Prompt, words: list[str]) -> Outcome:
    return ping_table(prompt.cloud, words)


def on_central_node(command: str) -> Callable[[Prompt, list[str]], Outcome]:
    """A prompt command that runs `pyovn COMMAND` on the central node."""

    def run(prompt: Prompt, words: list[str]) -> Outcome:
        prompt.cloud.catch_up()
        return prompt.cloud.sh(prompt.cloud.hosts()[0], shlex.join(["pyovn", command, *words]))

    return run


def doctor(prompt: Prompt, words: list[str]) -> Outcome:
    """Run `pyovn doctor` on the host that the first word names, or else on the central node."""
    cloud = prompt.cloud
    if not words or words[0].startswith("-"):
        words = [cloud.hosts()[0], *words]
    host, *options = words
    cloud.check_host(host)
    cloud.catch_up()
    return cloud.sh(host, shlex.join(["pyovn", "doctor", *options]))


def why(prompt: Prompt, words: list[str]) -> Outcome:
    """Run `pyovn why`, which knows a VM by its port, and a physical machine by its address.

    A probe or a capture runs on the host of its sender.
    """
    cloud = prompt.cloud
    host = cloud.hosts()[0]
    sender = next((word.partition("@")[0] for word in words if not word.startswith("-")), "")
    if {"--probe", "--capture"} & set(words) and cloud.has(sender) and cloud.find(sender).port:
        host = cloud.find(sender).host
    words = [cloud.word_for_why(word) for word in words]
    cloud.catch_up()
    return cloud.sh(host, shlex.join(["pyovn", "why", *words]))


def show_map(prompt: Prompt, words: list[str]) -> Outcome:
    """Start to serve the network map, and print its URL."""
    if prompt.open_map is None:
        raise Mistake("this lab session cannot serve the map; `graph` draws the network")
    prompt.cloud.catch_up()
    return Outcome(f"{prompt.open_map()}\n")


def tcpdump(prompt: Prompt, words: list[str]) -> Outcome:
    """Start showing the packets of a VM or host after each command line. `tcpdump off` ends all captures."""
    cloud = prompt.cloud
    name, *rest = words or [""]
    if name != "off" and not cloud.has(name):
        raise Mistake("name a VM or a host, as in `tcpdump vm1 icmp`; `tcpdump off` ends it")
    for ended in [prompt.captures.pop(each) for each in list(prompt.captures) if name in ("off", each)]:
        ended.end(cloud)
    if name == "off":
        return Outcome()
    machine = cloud.find(name)
    cloud.check_running(machine)
    host = machine.host
    within = f"ip netns exec {machine.namespace} " if machine.namespace else ""
    device = machine.device
    file = f"/run/{machine.namespace or name}.pcap"
    pid = cloud.must(
        host, f"{within}tcpdump -U --immediate-mode -Z root -i {device} -w {file} 2> /dev/null & echo $!"
    ).strip()
    _await_start(cloud)
    capture = Watched(host, pid, shlex.join(["tcpdump", "-n", "-r", file, *rest]), file)
    if (trial := cloud.sh(host, capture.reading)).status:
        cloud.sh(host, f"kill {pid}")
        return trial
    prompt.captures[name] = capture
    return Outcome(
        f"The packets of {name} are shown after each line, until `tcpdump off`. `copy {host}:{file}` saves them.\n"
    )


def copy(prompt: Prompt, words: list[str]) -> Outcome:
    """Copy a file from a host of the lab to the real file system."""
    name, _, path = words[0].partition(":") if 0 < len(words) <= 2 else ("", "", "")
    host = prompt.cloud.where(name, "")[0]
    to = words[1] if words[1:] else path.rpartition("/")[2]
    if host not in prompt.cloud.shells() or not path:
        raise Mistake(f"name a host and its file, as in `copy {prompt.cloud.hosts()[0]}:/tmp/seen.pcap`")
    try:
        prompt.write_file(to, prompt.cloud.read_file(host, path))
    except FileError as error:
        raise Mistake(f"{words[0]}: {error}") from None
    return Outcome(f"Wrote {to}\n")


def wait(prompt: Prompt, words: list[str]) -> Outcome:
    """Let simulated time pass."""
    try:
        (seconds,) = map(float, words)
        if not 0 <= seconds <= LONGEST_WAIT_S:
            raise ValueError
    except ValueError:
        raise Mistake("wait takes a number of seconds, at most a day") from None
    prompt.cloud.wait(seconds)
    return Outcome()


def _host_and_daemon(prompt: Prompt, words: list[str]) -> tuple[str, str]:
    hosts = [name for name in prompt.cloud.names() if prompt.cloud.is_host(name)]
    if not words or words[0] not in hosts or len(words) > 2:
        raise Mistake(
            f"expected a host, optionally followed by one of its daemons, or a VM; the hosts are {listed(hosts)}"
        )
    return words[0], words[1] if len(words) == 2 else ""


def on_vms(action: str) -> Callable[[Prompt, list[str]], Outcome]:
    """A prompt command that changes VMs. `save` writes it to the topology file."""

    def run(prompt: Prompt, words: list[str]) -> Outcome:
        report = prompt.cloud.run_vm_action(action, words)
        prompt.typed.append(" ".join([action, *words]))
        return Outcome(report)

    return run


def _names_vm(cloud: Cloud, words: list[str]) -> bool:
    return len(words) == 1 and cloud.has(words[0]) and not cloud.is_host(words[0])


def stop(prompt: Prompt, words: list[str]) -> Outcome:
    """Stop a VM, a host or one of its daemons."""
    if _names_vm(prompt.cloud, words):
        return on_vms("stop")(prompt, words)
    prompt.cloud.stop(*_host_and_daemon(prompt, words))
    return Outcome()


def start(prompt: Prompt, words: list[str]) -> Outcome:
    """Start a stopped VM, host or daemon."""
    if _names_vm(prompt.cloud, words):
        return on_vms("start")(prompt, words)
    prompt.cloud.start(*_host_and_daemon(prompt, words))
    return Outcome()


def links(prompt: Prompt, words: list[str]) -> Outcome:
    """List the cables with their faults, or change the settings of one cable."""
    names = [*prompt.cloud.hosts(), *(vm.name for vm in prompt.cloud.running_vms())]
    if words and not prompt.cloud.has(words[0]):
        raise Mistake(f"{words[0]}: no such cable; the names are {listed(prompt.cloud.names())}")
    cables = {name: prompt.cloud.cable(name, *words[1:]) for name in words[:1] or names}
    lines = []
    for name, cable in cables.items():
        losses = f" ({cable.dropped} frames lost)" if cable.dropped else ""
        lines.append(f"{name}: {describe(cable)}{losses}")
    return _printed(lines)


def save(prompt: Prompt, words: list[str]) -> Outcome:
    """Write the whole lab to FILE.lab, or an editable topology to FILE.toml or FILE.yaml.

    A name without these endings gets each file that is possible, and without a name the topology is printed.
    """
    file = " ".join(words)
    if file.lower().endswith(SAVED_SUFFIX):
        return _save_lab(prompt, file)
    if not file or file.lower().endswith(SUFFIXES):
        return _save_topology(prompt, file)
    outcome = Outcome()
    if prompt.topology is not None:
        outcome += _save_topology(prompt, file + SUFFIXES[0])
    if isinstance(prompt.cloud, Network):
        outcome += _save_lab(prompt, file + SAVED_SUFFIX)
    return outcome


def _save_lab(prompt: Prompt, file: str) -> Outcome:
    if not isinstance(prompt.cloud, Network):
        raise Mistake("a network of real daemons can be saved only as a topology; name a FILE.toml")
    data, lost = saved(prompt.cloud, _topology_content(prompt))
    prompt.write_file(file, data)
    warning = f"warning: {file} does not keep {'; '.join(lost)}\n" if lost else ""
    return Outcome(f"`pyovn lab {shlex.quote(file)}` resumes this lab\n", warning)


def _save_topology(prompt: Prompt, file: str) -> Outcome:
    from pyovn.lab.saved.topology import lost_changes

    content = _topology_content(prompt)
    if content is None:
        raise Mistake(f"a copy of a cloud has no topology file; `save NAME{SAVED_SUFFIX}` keeps it")
    text = written(content, as_yaml=file.lower().endswith(SUFFIXES[1:]))
    warning = ""
    if lost := lost_changes(prompt.cloud, text):
        advice = f"; `save NAME{SAVED_SUFFIX}` keeps the databases" if isinstance(prompt.cloud, Network) else ""
        warning = f"warning: {lost}{advice}\n"
    if not file:
        return Outcome(text, warning)
    prompt.write_file(file, text.encode())
    result = f"{shlex.quote(file)} is written" if lost else f"`pyovn lab {shlex.quote(file)}` builds this network again"
    return Outcome(f"{result}\n", warning)


def _topology_content(prompt: Prompt) -> dict[str, Any] | None:
    """The lab's topology file, with the present cables and the commands that were typed."""
    if prompt.topology is None:
        return None
    cloud = prompt.cloud
    cables = {}
    for name in (*cloud.shells(), *(vm.name for vm in cloud.running_vms())):
        if cloud.find(name).host not in cloud.stopped and (state := describe(cloud.cable(name))) != "up":
            cables[name] = state.removeprefix("up ")
    content = {**prompt.topology.content, "commands": [*prompt.topology.commands, *prompt.typed], "cable": cables}
    return {key: value for key, value in content.items() if value}


def usage(prompt: Prompt, words: list[str]) -> Outcome:
    own = [
        (
            "HOST COMMAND",
            "run a command line on a host: `node2 ovs-vsctl show`; `ovn-nbctl` and similar commands need no host",
        ),
        ("VM COMMAND", "run it in a VM, where names stand for addresses: `vm1 ping vm2`"),
        ("VM iperf VM", "measure the rate between two VMs"),
        *((f"{name} {command.usage}", command.help) for name, command in COMMANDS.items()),
        ("exit", "end the lab"),
    ]
    width = max(len(left) for left, _ in own)
    return _printed([f"{left:{width}}  {right}" for left, right in own])


@dataclass(frozen=True, slots=True)
class PromptCommand:
    """A command of the prompt."""

    usage: str
    help: str
    run: Callable[[Prompt, list[str]], Outcome]


COMMANDS = {
    "show": PromptCommand("", "hosts, switches, routers and VMs", show),
    "vm": PromptCommand(
        vm_command.USAGE, "start a VM: `vm a port=p1` on an existing port, or `vm b switch=web host=node2`", add_vm
    ),
    "graph": PromptCommand("[network|hosts]", "draw the network", on_central_node("graph")),
    "map": PromptCommand("", "show the network in a browser, until the lab ends", show_map),
    "pingall": PromptCommand("[VM...]", "ping between all VMs, or between these", ping_all),
    "why": PromptCommand("VM VM [tcp/PORT]", "show the path between two VMs, or the row that blocks it", why),
    "problems": PromptCommand("", "list the errors in the configuration", on_central_node("problems")),
    "preview": PromptCommand(
        "COMMAND", "show what a command of ovn-nbctl would break: `preview ls-del web`", on_central_node("preview")
    ),
    "doctor": PromptCommand("[HOST]", "check the daemons and devices of a host", doctor),
    "tcpdump": PromptCommand(
        "NAME [FILTER]", "show the packets of a VM or host after each line, until `tcpdump off`", tcpdump
    ),
    "links": PromptCommand(
        "[NAME SETTING...]", "the cables of hosts and VMs, and their faults: `links vm1 loss=5%`", links
    ),
    "stop": PromptCommand("VM|HOST [DAEMON]", "power a VM or host off, or stop one of a host's daemons", stop),
    "start": PromptCommand("VM|HOST [DAEMON]", "start it again", start),
    "remove": PromptCommand("VM", "stop a VM, and free its name", on_vms("remove")),
    "migrate": PromptCommand(
        "VM HOST [prepare]", "move a VM while it runs; `prepare` does only the first phase", on_vms("migrate")
    ),
    "drain": PromptCommand(
        "HOST [HOST] [--gateway]", "migrate all VMs of a host to the others, or to the second host", on_vms("drain")
    ),
    "wait": PromptCommand("SECONDS", "let time pass; in a simulated network that takes no time", wait),
    "copy": PromptCommand("HOST:FILE [FILE]", "copy a file out of the lab, such as a capture for Wireshark", copy),
    "save": PromptCommand("[FILE.lab|FILE.toml]", "save the whole lab, or write its topology and your commands", save),
    "help": PromptCommand("", "this list", usage),
}
