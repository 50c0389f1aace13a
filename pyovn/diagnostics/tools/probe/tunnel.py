"""Tests tunnels alone, without the guest at their other end.

A tunnel endpoint answers nothing by itself, so the probe is a ping from a local VM to its router, put into the tunnel.
The other host's instance of the router answers. The same ping is first sent on this host, which shows whether the flows
allow its reply at all.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.model.network.addresses import text_of
from pyovn.diagnostics.tools.probe.host import Entrance, ProbeHost, RouterPing, Tunnel, Watched
from pyovn.diagnostics.tools.probe.packets import Ping
from pyovn.diagnostics.tools.probe.session import HOP_MARK, SHORT_WAITS_S, Session, Trial, from_vm

MAX_SENDERS = 3
"""The number of pings that are tried on this host for one tunnel, to find one that the ACLs allow."""


class TunnelResult(NamedTuple):
    """A tunnel that neither works nor has a fault could not be tested."""

    works: bool = False
    fault: Fault | None = None


def probe_tunnels(
    session: Session, pings: Iterable[RouterPing], tunnels: Sequence[Tunnel], size: int = 0
) -> dict[Tunnel, TunnelResult]:
    """Send a ping through each tunnel.

    A fault at a `size` is that of a narrow path, so small pings must be known to pass.
    """
    results = dict.fromkeys(tunnels, TunnelResult())
    attempts = dict.fromkeys(tunnels, 0)
    for ping in pings:
        undecided = [
            tunnel for tunnel in tunnels if results[tunnel] == TunnelResult() and attempts[tunnel] < MAX_SENDERS
        ]
        if not undecided:
            break
        chosen = [tunnel for tunnel in undecided if tunnel.peer in ping.peers]
        if not chosen or size > ping.vm.mtu:
            continue
        for tunnel in chosen:
            attempts[tunnel] += 1
        results |= _with_ping(session, ping, chosen, size)
    return results


def _with_ping(session: Session, ping: RouterPing, tunnels: Sequence[Tunnel], size: int) -> dict[Tunnel, TunnelResult]:
    device = ping.vm.device
    assert device is not None
    probe = Ping(ping.source, ping.router, HOP_MARK, session.free_port(ping.vm), size)
    # This ping also creates the tracked connection that lets the other replies pass stateful ACLs.
    local = from_vm(ping.vm, probe)
    session.run([local], [device], SHORT_WAITS_S)
    trials = {}
    for serial, tunnel in enumerate(tunnels, 1):
        trials[tunnel] = Trial(replace(probe, serial=serial), _entrance(ping, tunnel), [device.name])
    underlay = {Watched(name) for tunnel in tunnels for name in tunnel.devices}
    session.run(list(trials.values()), [device, *underlay])
    return {tunnel: _result(session.host, tunnel, trial, is_due=local.is_answered) for tunnel, trial in trials.items()}


def _entrance(ping: RouterPing, tunnel: Tunnel) -> Entrance:
    """Sends a frame into a tunnel, with the keys encoded as in ovn-architecture(7)."""
    switch, inport, outport = ping.keys
    if tunnel.kind == "vxlan":
        fields = f"set_field:{outport << 12 | switch}->tun_id"
    else:
        fields = f"set_field:{switch}->tun_id,set_field:{inport << 16 | outport:#x}->tun_metadata0"
    return Entrance(ping.vm.entrance.bridge, "controller", f"{fields},output:{tunnel.number}")


def _result(host: ProbeHost, tunnel: Tunnel, trial: Trial, *, is_due: bool) -> TunnelResult:
    if trial.is_answered:
        return TunnelResult(works=True)
    for sighting in trial.replies:
        if sighting.outer:
            source = text_of(sighting.outer.source, ipv6=sighting.outer.ipv6)
            return _returned(host, tunnel, source, is_due=is_due)
    if not is_due:
        return TunnelResult()
    size = trial.probe.size
    if size:
        evidence = f"a small ping through {tunnel.name} is answered, and one of {size} bytes is not"
        return TunnelResult(fault=host.narrow_tunnel(tunnel, size, evidence))
    evidence = f"{trial.tries} pings through {tunnel.name} got no reply"
    has_left = any(each.outer for each in trial.requests)
    return TunnelResult(fault=host.sending_fault(tunnel, has_left=has_left) or host.silent_tunnel(tunnel, evidence))


def _returned(host: ProbeHost, tunnel: Tunnel, source: str, *, is_due: bool) -> TunnelResult:
    """The result if the reply has arrived on the underlay from `source`, but not at the VM."""
    if fault := host.receiving_fault(tunnel, source):
        return TunnelResult(fault=fault)
    if not is_due:
        # The VM's ACLs have dropped the reply, as they did on this host.
        return TunnelResult(works=True)
    return TunnelResult(fault=dropped_on_arrival(host, tunnel))


def dropped_on_arrival(host: ProbeHost, tunnel: Tunnel) -> Fault:
    """The fault if a tunnel's packets arrive and get no further, for no reason that the host shows."""
    problem = f"{host.name} drops the packets that arrive through the tunnel from {tunnel.host}"
    evidence = f"they are seen on {'/'.join(tunnel.devices)}, but the switch does not pass them on"
    return Fault(
        problem, evidence=evidence, advice=f"check the firewall, rp_filter and the OpenFlow flows of {host.name}"
    )
