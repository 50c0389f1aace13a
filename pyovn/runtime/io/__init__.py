"""The event loop, byte streams with and without TLS, and the files of databases.

A process has one thread, so nothing here blocks: output is buffered, and host names are resolved in a helper thread. A
failing connection notifies its `StreamUser`, and raises nothing into the loop. All input passes through `loop.py` and
`stream.py`, which lets `replay.py` record and replay it. Begin with `loop.py`.
"""
