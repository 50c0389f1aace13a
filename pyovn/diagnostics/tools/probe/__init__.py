"""Probes: the real packets that `pyovn why --probe` and `pyovn doctor --probe` send.

A probe looks like the traffic, and recognises its own reply. It enters the switch by an OpenFlow packet-out at a VM's
port, and filtered captures on the host's devices show how far it gets. That needs no flow, no daemon and no access to
the guest.

- `host.py` is the interface to the machine. `packets.py` has the kinds of probes, and `session.py` sends them and
  collects the replies.
- `tunnel.py` tests a tunnel alone, and `link.py` a neighbor on a physical network. Both commands use them.
- `plan.py` turns a question into a probe and its predicted path, or refuses it. `sending.py` runs on the sender's host,
  and `waiting.py` on the other hosts. `local_path.py` has a host's part of the path, and `locating.py` narrows a loss
  down. `outcome.py` adds the result to an answer. `asking.py` ties these together.
- A loss is explained by asking: `tracing.py` asks the switch, whose answer `switch_trace.py` reads, the host asks its
  kernel, and `sender_check.py` asks the sender.
- `watching.py` is `--capture`, which sends nothing. `conversation.py` recognizes its packets.

A probe has only source addresses that this host holds now, goes only to its target or a hop of the path, and completes
no TCP connection.
"""
