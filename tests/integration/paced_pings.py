"""`paced_pings.py INTERVAL ADDRESS`: pings until SIGTERM, then prints how many requests were not answered.

Unlike ping(8), it pauses while too many replies are outstanding. It therefore cannot overflow the queue of an
ovs-vswitchd that is waiting for a CPU, and any lost request must have been dropped by a flow.
"""

import select
import signal
import socket
import struct
import sys
import time

MIN_REQUESTS = 1000
WINDOW = 32
"""The maximum number of requests sent after the last answered one."""
PATIENCE_S = 120
ECHO = struct.Struct("!BBHHH")
ECHO_REPLY = 0
ECHO_REQUEST = 8
IDENTIFIER = 1
IP_HEADER = 20


def request(number):
    """An echo request with a number of 32 bits as its data."""
    words = (ECHO_REQUEST << 8) + IDENTIFIER + sum(divmod(number, 1 << 16))
    return ECHO.pack(ECHO_REQUEST, 0, -words % 0xFFFF, IDENTIFIER, 0) + number.to_bytes(4, "big")


class Pings:
    """The requests to one address."""

    def __init__(self, address):
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
        self.socket.connect((address, 0))
        self.sent = self.latest_answered = 0
        self.unanswered = set()

    def send(self):
        self.sent += 1
        self.unanswered.add(self.sent)
        self.socket.send(request(self.sent))

    def wait(self, is_behind):
        """Read replies while `is_behind()` is true. Returns False on a timeout."""
        while is_behind():
            if not select.select([self.socket], [], [], PATIENCE_S)[0]:
                return False
            message = self.socket.recv(2000)[IP_HEADER:]
            if message[0] == ECHO_REPLY:
                number = int.from_bytes(message[ECHO.size :], "big")
                self.unanswered.discard(number)
                self.latest_answered = max(self.latest_answered, number)
        return True


def main(interval_s, address):
    stopped = []
    pings = Pings(address)
    signal.signal(signal.SIGTERM, lambda number, frame: stopped.append(number))
    print("pinging", flush=True)
    while (not stopped or pings.sent < MIN_REQUESTS) and pings.wait(
        lambda: pings.sent - pings.latest_answered >= WINDOW
    ):
        pings.send()
        time.sleep(interval_s)
    pings.wait(lambda: pings.unanswered)
    for number in sorted(pings.unanswered)[:20]:
        print(f"no reply to request {number}")
    print(f"{len(pings.unanswered)} of {pings.sent} lost")


if __name__ == "__main__":
    main(float(sys.argv[1]), sys.argv[2])
