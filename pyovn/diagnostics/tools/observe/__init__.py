"""`pyovn observe`: shows the drops and new connections on a host, with logical port names and the ACL, route or other
row that caused them.

While the command runs, the megaflows of ovs-vswitchd sample such packets, each with the cookies of the last OpenFlow
flows on its path (`vswitch/xlate/sampling.py`). ovn-controller has the southbound rows behind these cookies, and
describes the samples: begin with `describe.py`. The command (`commands/observe.py`) passes samples from ovs-vswitchd to
ovn-controller, and filters and prints them. Samples are rate-limited by port, and the suppressed ones are counted.
"""
