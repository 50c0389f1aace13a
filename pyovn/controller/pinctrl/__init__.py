"""Handles the packets that the switch sends to ovn-controller, and sends periodic packets. Begin with `dispatch.py`.

A service parses bytes and returns bytes. Invalid packets are counted and dropped, and an exception loses only one reply. Every queue and
table that packets can fill has a limit, and guests are served in rotation, so that a flood affects only its sender.
"""
