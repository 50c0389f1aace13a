"""The tools that explain a network. They work with pyovn's daemons and with upstream's, and change no configuration.

- `trace/` follows one packet through the logical flows (`ovn-trace`).
- `database/` reads rows, `network/` makes switches, routers and hosts of them, and `endpoints/` resolves the names that
  users type.
- `clouds/` knows the names and commands of each cloud, and `outside/` models the world beyond the databases.
- `reach/` follows sets of packets. `explain/` turns its results into answers, and `policy/` into checks and previews.
- `history/` finds the transaction that broke a connection.
- `twin/` runs one connection through the real `ovn-controller` and switch, on a copy of some hosts.
- `picture/` draws a network, and `map/` serves it to a browser.
- `observe/` reports ovs-vswitchd's drops and new connections in terms of the logical network.
- `probe/` sends real packets from a VM's port, and finds where they are lost.
- `doctor/` checks a host or central node, and `monitoring/` exports its metrics.

Their command lines are in `pyovn.cli`. A result that could not be established is reported as unknown or not checked,
never as correct.
"""
