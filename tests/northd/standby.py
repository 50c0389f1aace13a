"""Lets a standby ovn-northd do its pending work."""


def catch_up(standby):
    standby.tick(0.0)
    while standby.due() <= 0.0:
        standby.tick(0.0)
