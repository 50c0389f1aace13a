"""TLS: contexts from options, and streams over them."""

from __future__ import annotations

import os
import re
import shutil
import socket
import ssl
import struct
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from pyovn.core.remote import Remote
from pyovn.core.tls_settings import TlsSettings
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.stream import Listener, Stream, listen, open_stream
from pyovn.runtime.io.tls import EVERY_VERSION, Tls, protocol_range
from tests.runtime.certificates import certify
from tests.runtime.receiver import Receiver
from tests.waiting import PATIENCE_S

pytestmark = pytest.mark.skipif(shutil.which("openssl") is None, reason="no openssl to make certificates with")


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("pki")


@pytest.fixture(scope="module")
def identity(folder: Path) -> TlsSettings:
    return certify(folder, "test")


@pytest.fixture(scope="module")
def stranger(folder: Path) -> TlsSettings:
    return certify(folder, "stranger")


@pytest.fixture
def loop() -> Iterator[Loop]:
    made = Loop()
    yield made
    made.close()


def connect(loop: Loop, server: Tls, client: Tls) -> tuple[Receiver, Receiver, Stream]:
    """Open a TLS connection; returns the client's and the server's stream users, and the client's stream."""
    near = Receiver()
    far = Receiver()

    def accept(stream: Stream) -> None:
        stream.user = far
        stream.begin()

    listener = listen(loop, Remote("pssl", host="127.0.0.1", port=0), accept, tls=server)
    stream = open_stream(loop, Remote("ssl", host="127.0.0.1", port=listener.port), "x", near, tls=client)
    loop.run(until=lambda: (near.up and far.up) or near.reason is not None or far.reason is not None, timeout_s=120)
    listener.close()
    return near, far, stream


def meets(loop: Loop, server: Tls, client: Tls) -> bool:
    """Whether the TLS handshake succeeds and the connection stays open at both ends."""
    near, far, _ = connect(loop, server, client)
    loop.run(until=lambda: near.reason is not None or far.reason is not None, timeout_s=0.05)
    return near.up and far.up and near.reason is None and far.reason is None


def test_bytes_pass_over_tls(loop: Loop, identity: TlsSettings) -> None:
    near, far, stream = connect(loop, Tls(identity), Tls(identity))
    assert near.up
    stream.send(b"x" * 1_000_000)
    stream.flush()
    assert loop.run(until=lambda: len(far.data) == 1_000_000, timeout_s=120)


def test_peer_of_another_ca_is_refused(loop: Loop, identity: TlsSettings, stranger: TlsSettings) -> None:
    near, far, _ = connect(loop, Tls(identity), Tls(replace(stranger, ca_cert="none")))
    loop.run(until=lambda: far.reason is not None, timeout_s=120)
    assert far.reason and not far.up
    assert near.data == b""


INCOMPLETE: list[dict[str, str]] = [
    {"private_key": ""},
    {"certificate": ""},
    {"ca_cert": ""},
    {"private_key": "/no"},
    {"ca_cert": "/no"},
    {"private_key": "db:x,y,z"},
]


def test_log_names_the_address_of_a_refused_client(loop, identity, stranger, caplog):
    assert not meets(loop, Tls(identity), Tls(replace(stranger, ca_cert=identity.ca_cert)))
    assert re.search(r"ssl:127\.0\.0\.1:\d+: SSL_accept: .*certificate", caplog.text)


@pytest.mark.parametrize("without", INCOMPLETE, ids=str)
def test_invalid_key_files_give_no_tls_context(identity: TlsSettings, without: dict[str, str]) -> None:
    tls = Tls(replace(identity, **without))
    assert tls.client() is None
    assert tls.server() is None


def test_server_without_a_certificate_refuses_all_clients(loop: Loop, identity: TlsSettings) -> None:
    assert not meets(loop, Tls(), Tls(identity))


def test_pssl_listener_uses_tls_and_ptcp_listener_does_not(loop: Loop, identity: TlsSettings) -> None:
    for remote, speaks in (
        (Remote("ptcp", host="127.0.0.1", port=0), False),
        (Remote("pssl", host="127.0.0.1", port=0), True),
    ):
        listener = listen(loop, remote, lambda stream: None, tls=Tls(identity))
        assert (listener.tls is not None) is speaks
        listener.close()


def test_changed_key_and_certificate_files_are_reloaded(
    loop: Loop, tmp_path: Path, identity: TlsSettings, stranger: TlsSettings
) -> None:
    for name in ("private_key", "certificate", "ca_cert"):
        shutil.copy(getattr(identity, name), tmp_path / name)
    server = Tls(TlsSettings(**{name: str(tmp_path / name) for name in ("private_key", "certificate", "ca_cert")}))
    assert meets(loop, server, Tls(identity))
    for name in ("private_key", "certificate", "ca_cert"):
        shutil.copy(getattr(stranger, name), tmp_path / "new")
        os.replace(tmp_path / "new", tmp_path / name)
    assert meets(loop, server, Tls(stranger))
    assert not meets(loop, server, Tls(identity))
    (tmp_path / "certificate").write_text("nonsense")
    version = server.version
    assert meets(loop, server, Tls(stranger)), "an unreadable certificate must leave the old one in use"
    assert server.version == version
    (tmp_path / "certificate").unlink()
    assert meets(loop, server, Tls(stranger)), "a renewal may delete before it writes"
    assert server.version == version


def test_deleted_key_stops_being_used_unless_it_is_rewritten_soon(tmp_path: Path, identity: TlsSettings) -> None:
    key = Path(shutil.copy(identity.private_key, tmp_path / "key"))
    client = Tls(replace(identity, private_key=str(key)))
    client.withdraw_deleted(0.0)
    for start in (10.0, 20.0):
        key.unlink()
        client.withdraw_deleted(start)
        client.withdraw_deleted(start + 1)
        assert client.client() is not None
        shutil.copy(identity.private_key, key)
        client.withdraw_deleted(start + 2)
    version = client.version
    key.unlink()
    client.withdraw_deleted(30.0)
    client.withdraw_deleted(40.0)
    assert client.client() is None and client.version > version
    shutil.copy(identity.private_key, key)
    assert client.client() is not None


def test_bootstrap_ca_cert_saves_and_trusts_the_ca_of_the_first_server(
    loop: Loop, tmp_path: Path, identity: TlsSettings, stranger: TlsSettings
) -> None:
    learned = tmp_path / "learned.pem"
    client = Tls(replace(identity, ca_cert="", bootstrap_ca_cert=str(learned)))
    assert client.bootstrapping and client.server() is None
    near, _, _ = connect(loop, Tls(identity), client)
    assert not near.up and "saved the CA certificate" in str(near.reason)
    assert learned.read_text().strip() == Path(identity.certificate).read_text().strip()
    assert meets(loop, Tls(identity), client)
    assert not meets(loop, Tls(replace(stranger, ca_cert="none")), client)


ALLOWED: list[tuple[dict[str, str], dict[str, str], bool]] = [
    ({"ssl_protocols": "TLSv1.3"}, {"ssl_protocols": "TLSv1.2"}, False),
    ({"ssl_protocols": "TLSv1.3"}, {"ssl_protocols": "TLSv1.2-TLSv1.3"}, True),
    ({"ssl_protocols": "TLSv1.1"}, {}, True),
    (
        {"ssl_ciphersuites": "TLS_CHACHA20_POLY1305_SHA256"},
        {"ssl_protocols": "TLSv1.3", "ssl_ciphersuites": "TLS_AES_256_GCM_SHA384"},
        False,
    ),
    (
        {"ssl_ciphers": "ECDHE-RSA-AES128-GCM-SHA256"},
        {"ssl_ciphers": "ECDHE-RSA-AES256-GCM-SHA384", "ssl_protocols": "TLSv1.2"},
        False,
    ),
]


@pytest.mark.parametrize(("server", "client", "met"), ALLOWED)
def test_versions_and_ciphers_are_negotiated(
    loop: Loop, identity: TlsSettings, server: dict[str, str], client: dict[str, str], met: bool
) -> None:
    assert meets(loop, Tls(replace(identity, **server)), Tls(replace(identity, **client))) is met


V2 = ssl.TLSVersion.TLSv1_2
V3 = ssl.TLSVersion.TLSv1_3
LATER = EVERY_VERSION[1]
RANGES: list[tuple[str, Any]] = [
    ("TLSv1.2,TLSv1.3", (V2, V3)), ("TLSv1.3 TLSv1.2", (V2, V3)), ("TLSv1.3-TLSv1.2", (V2, V3)), ("TLSv1.3", (V3, V3)),
    ("TLSv1.3+", (V3, LATER)), ("TLSv1.2-TLSv1.3,TLSv1.3+", None), ("TLSv1.2+TLSv1.3", None), ("TLSv1+", None),
    ("SSLv3", None),
]  # fmt: skip


@pytest.mark.parametrize(("text", "versions"), RANGES)
def test_tls_version_ranges_are_parsed(text: str, versions: Any) -> None:
    if versions is None:
        with pytest.raises(ValueError, match="protocol not recognized"):
            protocol_range(text)
    else:
        assert protocol_range(text) == versions


def test_client_sends_the_server_name(loop: Loop, identity: TlsSettings) -> None:
    asked = []
    server = Tls(identity)
    context = server.server()
    assert context is not None
    context.sni_callback = lambda sock, name, made: asked.append(name)
    assert meets(loop, server, Tls(replace(identity, ssl_server_name="central.example")))
    assert meets(loop, server, Tls(identity))
    assert asked == ["central.example", None]


def test_connection_to_a_closed_port_is_refused(loop, identity, reserved_port):
    listener = listen(
        loop, Remote("pssl", host="127.0.0.1", port=reserved_port), lambda stream: None, tls=Tls(identity)
    )
    listener.close()
    receiver = Receiver()
    open_stream(loop, Remote("ssl", host="127.0.0.1", port=listener.port), "x", receiver, tls=Tls(identity))
    assert loop.run(until=lambda: receiver.reason is not None, timeout_s=120)
    assert (receiver.reason, receiver.up) == ("Connection refused", False)


def test_tls_handshake_succeeds_after_a_delayed_tcp_connect(loop, identity):
    """The TCP connection is not established at once, as with a remote host.

    A full listen queue causes the delay here.
    """
    server = socket.create_server(("127.0.0.1", 0), backlog=0)
    server.setblocking(False)
    with socket.create_connection(server.getsockname()):
        near = Receiver()
        far = Receiver()
        open_stream(loop, Remote("ssl", host="127.0.0.1", port=server.getsockname()[1]), "x", near, tls=Tls(identity))
        assert not loop.run(until=lambda: near.reason is not None, timeout_s=0.1)

        def accept(stream):
            stream.user = far
            stream.begin()

        Listener(loop, server, "pssl:0", accept).tls = Tls(identity)
        assert loop.run(until=lambda: near.up and far.up, timeout_s=120)


def test_client_resets_do_not_affect_the_server(loop, identity):
    """Clients reset their connections before or during the handshake, as port scanners and health checks do."""
    receivers = []

    def accept(stream):
        receivers.append(Receiver())
        stream.user = receivers[-1]
        stream.begin()

    listener = listen(loop, Remote("pssl", host="127.0.0.1", port=0), accept, tls=Tls(identity))
    for number in range(300):
        with socket.create_connection(("127.0.0.1", listener.port)) as client:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            client.sendall(b"x" * (number % 3))
            if number % 2:
                loop.run(timeout_s=0)
    assert loop.run(until=lambda: all(receiver.reason is not None for receiver in receivers), timeout_s=120)
    near = Receiver()
    open_stream(loop, Remote("ssl", host="127.0.0.1", port=listener.port), "x", near, tls=Tls(identity))
    assert loop.run(until=lambda: near.up and receivers[-1].up, timeout_s=120)


def test_clean_shutdown_sends_close_notify(loop, identity):
    """The peer sets suppress_ragged_eofs=False, so it raises if the connection ends without close_notify."""
    accepted = []
    received = []

    def accept(stream):
        accepted.append(stream)
        stream.begin()

    listener = listen(loop, Remote("pssl", host="127.0.0.1", port=0), accept, tls=Tls(identity))

    def insist():
        with (
            socket.create_connection(("127.0.0.1", listener.port)) as plain,
            Tls(identity).client().wrap_socket(plain, suppress_ragged_eofs=False) as client,
        ):
            received.append(client.recv(100))
            received.append(client.recv(100))

    thread = threading.Thread(target=insist)
    thread.start()
    assert loop.run(until=lambda: bool(accepted) and accepted[0].open, timeout_s=120)
    accepted[0].send(b"bye")
    accepted[0].close()
    thread.join(PATIENCE_S)
    assert received == [b"bye", b""]


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=str)
def test_a_client_that_resumes_its_session_is_accepted(identity: TlsSettings, version: ssl.TLSVersion) -> None:
    server = Tls(identity).server()
    client = Tls(identity).client()
    client.maximum_version = version
    session = None
    resumed = []
    for _ in range(2):
        there = ssl.MemoryBIO()
        back = ssl.MemoryBIO()
        near = client.wrap_bio(back, there, session=session)
        far = server.wrap_bio(there, back, server_side=True)
        for end in (near, far) * 3:
            with suppress(ssl.SSLWantReadError):
                end.do_handshake()
        far.write(b"hello")
        assert near.read() == b"hello" and far.getpeercert()["subject"] == ((("commonName", "test"),),)
        session = near.session
        resumed.append(far.session_reused)
    assert resumed == [False, True]


def test_clients_that_gave_up_in_the_listen_queue_get_no_handshake(loop: Loop, identity: TlsSettings) -> None:
    accepted: list[Stream] = []
    listener = listen(loop, Remote("pssl", host="127.0.0.1", port=0), accepted.append, tls=Tls(identity))
    for _ in range(5):
        socket.create_connection(("127.0.0.1", listener.port)).close()
    with socket.create_connection(("127.0.0.1", listener.port)) as patient:
        loop.run(until=lambda: bool(accepted), timeout_s=PATIENCE_S)
        assert [stream.name for stream in accepted] == [f"ssl:127.0.0.1:{patient.getsockname()[1]}"]
    accepted[0].close()
    listener.close()


def test_a_crowd_of_tls_clients_is_accepted_a_few_at_a_time(loop: Loop, identity: TlsSettings) -> None:
    iterations: list[int] = []

    def accept(stream: Stream) -> None:
        iterations.append(loop.iteration)
        stream.close()

    listener = listen(loop, Remote("pssl", host="127.0.0.1", port=0), accept, tls=Tls(identity))
    with ExitStack() as crowd:
        for _ in range(20):
            crowd.enter_context(socket.create_connection(("127.0.0.1", listener.port)))
        assert loop.run(until=lambda: len(iterations) == 20, timeout_s=PATIENCE_S)
    assert max(Counter(iterations).values()) <= 4
    listener.close()


def test_records_that_wait_are_delivered_in_order(loop: Loop, identity: TlsSettings) -> None:
    _, far, stream = connect(loop, Tls(identity), Tls(identity))
    data = os.urandom(40 * 16384)
    stream.send(data)
    stream.flush()
    assert loop.run(until=lambda: len(far.data) >= len(data), timeout_s=PATIENCE_S) and far.data == data
    stream.close()
