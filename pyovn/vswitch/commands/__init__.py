"""The ovs-appctl commands of ovs-vswitchd, one group of commands in each file. `contents.py` lists them.

A command takes the `Switch` and its arguments, and returns text. Invalid arguments raise `CommandRefused` before
anything changes. A command whose work grows with the number of flows or connections is a generator, so that
ovs-vswitchd can handle packets between the parts of the output.
"""
