"""The traffic counters of one host, for `pyovn traffic` and `pyovn metrics --traffic`.

The switch counts the packets of every OpenFlow flow, and a flow's cookie names the southbound row that it comes from.
This package finds the flows that each packet of a port, floating IP, VIP or ACL passes exactly once in the whole cloud,
and adds up their counters. It only reads.

- `series.py` has the types. Read it first.
- `rows.py` lists the rows that are needed, and indexes them.
- `ports.py`, `floating_ips.py`, `balancers.py`, `acls.py` and `rate_limits.py` each say which flows count for a row,
  and give its labels.
- `attribution.py` combines those, and `table.py` prints the result.
- `reading.py` asks the switch for those flows.
- `ledger.py` turns successive readings into totals that never fall, and `meter.py` joins the parts.

Invariant: a packet that the flows cannot attribute is left out, or counted for all candidates together. It is never
counted twice, and never divided.
"""
