"""The compiler (ovn-northd): northbound rows in, southbound rows out.

Everything that the southbound database should have is the result of queries (`pyovn.query`) on the rows of both databases:

    topology.py    facts, parsed once: which ports a switch has, their addresses, their peers
    switch/        generators of logical flows, one feature in each file; `pipeline.py` names the stages
    router/        the same for routers; `contents.py` lists all generators
    southbound/    the other rows, listed in `southbound/rows.py`
    problems/      mistakes in northbound rows

Only the writers follow changes. They hold the wanted and the existing rows, and send the difference until they have seen it gone
(`southbound/reconcile.py`, `southbound/flow_table.py`). What must stay as it is once given, such as tunnel keys and dynamic addresses,
is no function of the rows: `allotments.py` assigns it, and feeds it to the queries as more rows.

All of that is a `Compilation`, which is made anew from the databases whenever this compiler becomes the active one (`northd.py`).
Begin with `pipeline.py`, and a small feature such as `switch/dns.py`.
"""
