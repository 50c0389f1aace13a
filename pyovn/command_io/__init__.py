"""The blocking I/O of command lines: connections to databases, switches and control sockets, and files.

`pyovn.cli` does no I/O, so that the lab can run the same commands; these modules provide it on a real host. They
determine how fast short commands start, so each imports optional parts only when it needs them. A failure becomes an
exception whose text is the line for the user.
"""
