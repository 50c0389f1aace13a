"""The network as the diagnostics know it. Nothing here follows a packet.

- `database/` reads rows, and `network/` makes switches, routers and hosts of them.
- `endpoints/` resolves the names that users type, and `clouds/` knows the names and commands of each cloud.
- `outside/` models the world beyond the databases, and `zones/` joins the databases of several availability zones.
"""
