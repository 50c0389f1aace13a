"""The names of the files in the directory of `pyovn lab --serve`.

They are not in `pyovn.lab`, which a client has no time to import.
"""

PID_FILE = "pyovn-lab.pid"
PROMPT_SOCKET = "pyovn-lab.sock"
LOG = "pyovn-lab.log"
ENVIRONMENT = "env"
HOSTS = "hosts"
