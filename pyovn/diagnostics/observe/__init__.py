"""`pyovn observe`: the drops and new connections on a host, with names and the row that decided.

While somebody watches, the switch's megaflows for such packets take samples, each with the cookies of the last flows on its way
(`vswitch/xlate/sampling.py`). The agent has the southbound rows behind these cookies, and puts them into words: begin with `describe`.
The command (`cli/observe.py`) passes samples from the one to the other, and selects and prints them (`selection`, `text`).
"""
