"""Clusters of central nodes that `ovn-ctl invite --central` and `ovn-ctl join` build.

Upstream's ovsdb-server does Raft. It has one set of TLS files for all its ports, and ignores revocations. So hosts
never reach it, and each member runs these daemons (`daemons.py`):

    host ── 6642 ──▶ pyovn's relay ── Unix socket ──▶ southbound server ◀── 6644, 16644 ──▶ other members
         hosts' CA,                                   central nodes' CA only
         RBAC, revocations

    northbound client ── 6641 ──▶ northbound server ◀── 6643, 16643 ──▶ other members
                                  central nodes' CA, and the invited clients

The file of `member.py` makes a machine a member. Every member has the keys of both CAs, which travel only in the answer
to its invitation. The databases hold no secret, only the public records of `shared_records.py`. The daemon `ovn-member`
(`upkeep.py`) keeps those records and the member's files in step, and opens the ports for hosts and clients once the
member knows all revocations.

`growth.py` adds members, and `removal.py` removes them. Each command can be run again after an interruption.
"""
