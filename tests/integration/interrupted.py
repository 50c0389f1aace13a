"""Runs `ovn-ctl` again and again, and kills it each time just before the first step that it has never reached.

    python interrupted.py ARGUMENT...

A step starts a program, opens a TCP connection, or renames, links or deletes a file. The last line of output is the
number of interruptions.
"""

import os
import re
import signal
import sys
from collections import Counter

from pyovn.programs import ovn_ctl

KEYS = {
    "subprocess.Popen": lambda args: " ".join(map(str, args[1][:3])),
    "socket.getaddrinfo": lambda args: str(args[1]),
    "os.rename": lambda args: str(args[1]),
    "os.link": lambda args: str(args[0]),
    "os.remove": lambda args: str(args[0]),
}
MAX_REPEATS = 2
"""A step that is repeated more often in one run belongs to a wait."""


def die_at_new_step(known, pipe):
    counts = Counter()

    def hook(event, args):
        if event in KEYS:
            # Temporary files, and those that keep an old one, have another name in each run.
            name = re.sub(r"(/tmp|/\.|\.replaced|\.restoring)\S*|^\w{1,8}$(?<!\d{4})", "", KEYS[event](args))
            counts[event, name] += 1
            step = f"{event} {name} {min(counts[event, name], MAX_REPEATS)}"
            if step not in known:
                os.write(pipe, step.encode())
                os.kill(os.getpid(), signal.SIGKILL)

    sys.addaudithook(hook)


def main():
    known = set()
    while True:
        reader, writer = os.pipe()
        if not (child := os.fork()):
            die_at_new_step(known, writer)
            os._exit(ovn_ctl.run(sys.argv[1:], os.environ))
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        if status != -signal.SIGKILL:
            print(len(known))
            return status
        known.add(os.read(reader, 4096).decode())
        os.close(reader)
        os.close(writer)


if __name__ == "__main__":
    sys.exit(main())
