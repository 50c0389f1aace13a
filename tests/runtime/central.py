"""A central node on loopback, for tests of the commands about certificates and hosts."""

import io
import os
import socket
import ssl
import subprocess
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from unittest.mock import patch

from pyovn.programs import ovn_ctl
from pyovn.services.authorities import Authorities
from pyovn.services.invitation import parse_token
from pyovn.services.open_invitations import Invitations
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S

FORKING = ("invite", "renew-central")


class Central(Place):
    """A central node's run directory. `ports` has the ports of the southbound database and of the invitation server."""

    ports = (0, 0)

    @property
    def env(self):
        return {**super().env, "OVN_SYSCONFDIR": str(self.folder), "OVS_SYSCONFDIR": str(self.folder)}

    @property
    def invitations(self):
        return Invitations(Authorities(self.folder / "ovn/pki"))

    @property
    def options(self):
        return "--db-sb-addr=127.0.0.1", f"--db-sb-port={self.ports[0]}", f"--invite-port={self.ports[1]}"

    def ctl(self, *words):
        """Run ovn-ctl. To save time, a command that starts no server runs in this process."""
        if words[0] in FORKING and set(self.options) <= set(words):
            return self.run("ovn-ctl", *words)
        with (
            patch.dict(os.environ, self.env),
            redirect_stdout(io.StringIO()) as out,
            redirect_stderr(io.StringIO()) as err,
        ):
            return subprocess.CompletedProcess(words, ovn_ctl.run(words, self.env), out.getvalue(), err.getvalue())

    def must(self, *words):
        done = self.ctl(*words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def refusal(self, *words):
        """Run an ovn-ctl command that must fail with one line on stderr; returns that line."""
        done = self.ctl(*words)
        assert (done.returncode, done.stdout, done.stderr.count("\n")) == (1, "", 1), (words, done.stderr)
        return done.stderr

    def start_server(self, database, *options):
        done = self.run("ovn-ctl", f"start_{database}_ovsdb", "--no-monitor", *options)
        assert (done.returncode, done.stderr) == (0, "")

    def sbctl(self, *words):
        done = self.run("ovn-sbctl", *words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def invite(self, host, *options):
        return parse_token(self.must("invite", host, *self.options, *options).strip())

    def is_listening(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.ports[1])) == 0

    def connect(self, membership):
        """A TLS connection of a host to the southbound database."""
        key, certificate, authority = membership.tls_files
        context = ssl.create_default_context(cafile=authority)
        context.check_hostname = False
        context.load_cert_chain(certificate, key)
        return context.wrap_socket(socket.create_connection(("127.0.0.1", self.ports[0]), PATIENCE_S))

    def accepts(self, membership):
        with self.connect(membership) as stream:
            return is_served(stream)

    def files(self):
        return {path: path.read_bytes() for path in (self.folder / "ovn").rglob("*") if path.is_file()}

    def forget_hosts(self):
        """Delete all invitations, issued certificates, revocations and chassis, so that the next test can reuse host
        names.
        """
        for pattern in ("invitations/*.json", "invitations/renewal", "switchca/newcerts/*"):
            for file in (self.folder / "ovn/pki").glob(pattern):
                file.unlink(missing_ok=True)
        for file in (self.folder / "ovn/pki").glob("switchca/*.revoked"):
            file.write_text("")
        self.sbctl("--all", "destroy", "Chassis")


def is_served(stream):
    """Whether a database server answers on a connection."""
    try:
        stream.sendall(b'{"id":1,"method":"echo","params":[]}')
        return bool(stream.recv(4096))
    except ConnectionError, ssl.SSLError:
        return False


@contextmanager
def running_central(folder, *, is_started=True):
    folder.mkdir(exist_ok=True)
    made = Central(folder)
    # Reserve two ports by binding them without listening. That keeps other tests off the ports, but a server with
    # SO_REUSEADDR can still use them.
    with socket.socket() as first, socket.socket() as second:
        for holder in (first, second):
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            holder.bind(("127.0.0.1", 0))
        made.ports = first.getsockname()[1], second.getsockname()[1]
        try:
            if is_started:
                made.start_server("sb")
            yield made
        finally:
            made.ctl("stop_ovsdb")
