"""One host with all daemons, started through a shipped launcher."""

import json
import subprocess
from contextlib import closing

from pyovn.command_io.blocking import ConnectError, connect
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb, vswitch
from tests.growth import launchers
from tests.growth.census import BOUNDED_CLASSES, parse_census
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S, eventually

SERVERS = {"nb": nb, "sb": sb, "db": vswitch}
DAEMONS = (*SERVERS, "ovn-northd", "ovs-vswitchd", "ovn-controller")
PROGRAMS = ("ovsdb-server", "ovn-northd", "ovs-vswitchd", "ovn-controller")


class Host:
    """The launchers call the `main` of `module`. `arguments` has further words for some daemons."""

    def __init__(self, folder, launcher, module, arguments):
        self.folder = folder
        self.place = Place(folder)
        self.processes = {}
        self._programs = launchers.install(launcher, folder / "installation", PROGRAMS, module)
        self._arguments = arguments

    def create(self):
        """Start all daemons on new databases."""
        for name, schema in SERVERS.items():
            (self.folder / f"{name}.ovsschema").write_text(json.dumps(schema_of(schema).to_json()))
            self.run("ovsdb-tool", f"create {name}.db {name}.ovsschema")
        self.start(*SERVERS)
        settings = f"system-id=hv ovn-remote={self.remote('sb')} ovn-encap-type=geneve ovn-encap-ip=127.0.0.1"
        words = " ".join(f"external_ids:{each}" for each in settings.split())
        self.vsctl(f"--no-wait init -- set Open_vSwitch . {words}")
        self.start("ovn-northd", "ovs-vswitchd", "ovn-controller")
        self.vsctl("wait-until Bridge br-int")

    def start(self, *daemons):
        for name in daemons:
            if name in SERVERS:
                program, *words = "ovsdb-server", f"--remote=p{self.remote(name)}", f"{name}.db"
            elif name == "ovn-northd":
                program, *words = name, f"--ovnnb-db={self.remote('nb')}", f"--ovnsb-db={self.remote('sb')}"
            else:
                program, words = name, []
            words += ["-vconsole:off", f"--unixctl={self.folder}/{name}.ctl", f"--log-file={self.folder}/{name}.log"]
            command = [self._programs / program, *words, *self._arguments.get(name, ())]
            self.processes[name] = subprocess.Popen(command, cwd=self.folder, env=self.place.env)
        for name in daemons:
            eventually(lambda name=name: self._answers(name))

    def _answers(self, daemon):
        try:
            return self.appctl(daemon, "version")
        except ConnectError:
            return False

    def stop(self, *daemons):
        for name in daemons:
            process = self.processes.pop(name)
            process.terminate()
            process.wait(PATIENCE_S)

    def end(self):
        for process in self.processes.values():
            process.kill()
            process.wait()

    def remote(self, server):
        return f"unix:{self.folder}/{server}.sock"

    def run(self, program, text):
        done = self.place.run(program, *text.split())
        assert done.returncode == 0, done.stderr
        return done.stdout

    def nbctl(self, text):
        return self.run("ovn-nbctl", f"--db={self.remote('nb')} --timeout={PATIENCE_S} --wait=hv -- {text}")

    def sbctl(self, text):
        return self.run("ovn-sbctl", f"--db={self.remote('sb')} --timeout={PATIENCE_S} {text}")

    def vsctl(self, text):
        return self.run("ovs-vsctl", f"--timeout={PATIENCE_S} {text}")

    def appctl(self, daemon, command, *words):
        return self._call(f"{daemon}.ctl", command, *words)

    def transact(self, server, *operations):
        return self._call(f"{server}.sock", "transact", SERVERS[server].SCHEMA, *operations)

    def _call(self, socket_name, method, *parameters):
        with closing(connect(f"unix:{self.folder}/{socket_name}")) as client:
            return client.call(method, list(parameters), PATIENCE_S)

    def census(self, daemon):
        return parse_census(self.appctl(daemon, "memory/census", *BOUNDED_CLASSES))
