"""Follows packets through the network of `model/`, and explains where they end.

- `trace/` follows one packet through the logical flows (`ovn-trace`), and `reach/` follows sets of packets.
- `twin/` runs one connection through the real `ovn-controller` and switch, on a copy of some hosts.
- `undecided/` finds the traffic whose outcome the flows do not decide, and `comparison/` checks that the flows are
  those of the northbound rows.
- `explain/` turns these results into answers. Begin there.
"""
