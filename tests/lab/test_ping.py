"""The output of the lab's ping, compared with lines from ping(8) of iputils."""

from __future__ import annotations

from pyovn.lab.guest.echo import Answer, Ping
from pyovn.lab.guest.packets import address
from pyovn.lab.unix.net.ping import report


def test_ping_counts_losses_and_errors() -> None:
    ping = Ping(address("10.0.0.9"), count=3, sent={1: 0.0, 2: 1.0, 3: 2.0}, finished=2.025)
    ping.answers = [
        Answer(1, "10.0.0.9", 63, 0.00197),
        Answer(2, "10.0.0.1", 254, 0.001, "Time to live exceeded"),
        Answer(3, "10.0.0.9", 63, 0.000622),
    ]
    assert report(ping, "vm9") == (
        "PING vm9 (10.0.0.9) 56(84) bytes of data.\n"
        "64 bytes from 10.0.0.9: icmp_seq=1 ttl=63 time=1.97 ms\n"
        "From 10.0.0.1 icmp_seq=2 Time to live exceeded\n"
        "64 bytes from 10.0.0.9: icmp_seq=3 ttl=63 time=0.622 ms\n"
        "\n"
        "--- vm9 ping statistics ---\n"
        "3 packets transmitted, 2 received, +1 errors, 33.3333% packet loss, time 2001ms\n"
        "rtt min/avg/max/mdev = 0.622/1.296/1.970/0.674 ms\n"
    )
    assert (ping.received, ping.lost, ping.why) == (2, 1, "")


def test_ping_without_replies_gives_a_reason() -> None:
    ping = Ping(address("fd00::9"), sent={1: 0.0}, finished=10.0)
    assert report(ping, "fd00::9") == (
        "PING fd00::9(fd00::9) 56 data bytes\n\n--- fd00::9 ping statistics ---\n"
        "1 packets transmitted, 0 received, 100% packet loss, time 0ms\n"
    )
    assert (ping.received, ping.why) == (0, "no answer from fd00::9")
