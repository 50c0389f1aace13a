"""Wrappers of the operating system. They depend on no daemon, and no state machine imports them.

    io/        the event loop, streams with and without TLS, the files of databases; recording and replaying all that a
               process receives
    linux/     netlink, network devices, routes, UDP sockets and bpf(2)
    process/   forking, pid files, users and capabilities, systemd, the garbage collector

A process has one thread. Its loop waits for descriptors and the earliest timer, and then runs every task. Begin with
`io/loop.py`.
"""
