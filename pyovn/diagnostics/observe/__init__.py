"""`pyovn observe`: the drops and new connections on a host, with names and the deciding row.

While an observer runs, the switch's megaflows sample such packets, each with the cookies of the last flows on its path
(`vswitch/xlate/sampling.py`). ovn-controller has the southbound rows behind these cookies, and describes them: begin with `describe.py`.
The command (`cli/observe.py`) passes samples from the switch to ovn-controller, and filters and prints them. Samples are rate-limited by
port, and the suppressed ones are counted.
"""
