"""Translation: runs a packet through the OpenFlow tables, which yields a megaflow.

Begin with `translate.py`, then `pipeline.py` and `actions.py`. Every read of a packet's field must go through
`context.py`, which adds the bits to the megaflow's mask. A read that bypasses it makes the megaflow too wide, so that
other packets get the wrong actions. Translation has no side effects: learning and counting happen when packets use the
megaflow. A packet that exceeds the limits against loops is dropped.
"""
