"""The actions of `ovn-ctl` and `ovs-ctl`: starting and stopping daemons, preparing database files, and certificates.

Each daemon has exactly one supervisor, either its own monitor process or a systemd unit (`systemd.py`). A restart
checks its options and files before it stops anything, and commands that start or stop the same daemon exclude each
other (`exclusive.py`). A failed step raises `ServiceError`, whose text is the line for the user. These commands start
without site-packages, so nothing here imports msgspec.
"""
