"""Handles the packets that ovs-vswitchd sends to ovn-controller, and sends periodic packets. Begin with `dispatch.py`.

Each service, such as DHCP or DNS, parses bytes and returns bytes. Invalid packets are counted and dropped, and an
exception loses only one reply. Every queue and table that packets can fill has a limit, and VMs are served round-robin,
so that a flood affects only its sender.
"""
