"""A central node and its listeners, as `pyovn doctor` sees them."""

import json

from pyovn.diagnostics.tools.doctor.system import CannotCheck

FROM_TABLE = "db:OVN_Southbound,SB_Global,connections"


def chassis(name, address, **other_config):
    row = {"name": name, "hostname": f"{name}.example", "encaps": "encap", "other_config": other_config}
    return {"Chassis": [row], "Encap": [{"_uuid": "encap", "ip": address, "type": "geneve"}]}


def remotes(*targets):
    return {
        "ovsdb-server/list-remotes": "".join(f"{target}\n" for target in ("punix:/run/ovn/ovnsb_db.sock", *targets))
    }


def unbound(kind="", **options):
    row = {
        "logical_port": "port1",
        "type": kind,
        "chassis": ["set", []],
        "options": {key.replace("_", "-"): each for key, each in options.items()},
    }
    return {"Port_Binding": [row]}


class Central:
    """A `System` for a central node with the address 192.0.2.1.

    `state` has the rows of tables, the text of files and the replies to commands.
    """

    def __init__(self, state):
        address = [{"ifname": "eth0", "addr_info": [{"local": "192.0.2.1"}]}]
        self.state = {"ip -j address": json.dumps(address)} | remotes(FROM_TABLE) | state

    def database(self, name, remote, tls):
        return lambda table, conditions, columns: [self._rows(table, each, columns) for each in conditions]

    def _rows(self, table, condition, columns):
        rows = [{"_uuid": f"row{at}"} | row for at, row in enumerate(self.state.get(table, []))]
        if condition:
            column, _, value = condition
            rows = [row for row in rows if value in (row[column], ["uuid", row[column]])]
        return [{name: [] for name in columns[1:]} | row for row in rows]

    def read(self, key):
        if key not in self.state:
            raise CannotCheck(f"{key} is missing")
        return self.state[key]

    def run(self, *words):
        return self.read(" ".join(words))

    def ask(self, daemon, *words):
        return self.run(*words)

    def command_line(self, daemon):
        return ()

    def exists(self, path):
        return path.endswith(("/ovnnb_db.sock", "/ovnsb_db.ctl"))

    def now(self):
        return 0

    def sleep(self, seconds):
        pass


LOCAL = chassis("host1", "192.0.2.1")
