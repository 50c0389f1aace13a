"""Answers reachability questions, and translates the results into northbound rows and commands. It sends no packets.

Begin with `answer.py`, which handles one packet. `packet_trace.py` traces the packet and its reply, and `causes/` maps
the table where a packet ended to the responsible row and a fix.
`verdict.py` turns all evidence into the verdict. For groups of endpoints, `survey.py` follows all ordinary traffic, and
`listing.py` makes a table of the result.
"""
