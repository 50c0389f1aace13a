"""The lab's imitations of Unix programs, which act only on a simulated host.

`shell/` is the interpreter. Its commands are in `net/` (ping, ip, curl), `text/` (grep, sed, awk) and `system/` (files,
services and kernel settings).
"""
