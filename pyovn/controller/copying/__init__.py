"""Copies the lasting connections of each router from its active gateway to the next one (`ovn-copy-connections`).

A router's NAT lives in conntrack, so without copies a move breaks its connections. For example, gw1 is active:

1. gw2 finds that it is next (`zones.py`), and subscribes to the router's conntrack zones at gw1.
2. gw1 follows the events of its table, and so knows its established, or *lasting*, connections (`originals.py`).
3. gw1 sends a snapshot of each zone, and from then on the changes (`sender.py`). They cross the tunnel in a reliable
   stream (`channel.py`, `items.py`). After any restart, the stream begins anew, and so do the subscriptions.
4. gw2 writes the copies into its own table at once (`receiver.py`, `table.py`). So a takeover has nothing to wait for.
5. Before a planned move, even the youngest connections are copied (`hurry.py`). If gw1 is alive after a move, it hands
   over those that are still left (`handover.py`). Until then, gw2 lets no reset end them (`resets.py`).

A copy has a *lease*: a short timeout, which its gateway keeps renewing. So a copy that nobody knows of any more ends by
itself. Only a gateway of the router can create one. Begin with `copier.py` and `work.py`.
"""
