"""TLS for command lines; loaded only for `ssl:` remotes."""

from __future__ import annotations

import ssl
import time
from typing import TYPE_CHECKING, Any

from pyovn.cli.client import CommandError
from pyovn.cli.options import Options
from pyovn.command_io.blocking import ConnectError
from pyovn.core.tls_settings import settings_from
from pyovn.runtime.io.tls import Tls

if TYPE_CHECKING:
    import socket as sockets
    from collections.abc import Mapping

    from pyovn.command_io.blocking import Secure


LOG = "stream_ssl"
NEEDED = (("private-key", "Private key"), ("certificate", "Certificate"), ("ca-cert", "CA certificate"))


def secure_with(options: Mapping[str, str]) -> Secure:
    """A function that adds TLS to a socket, from `--private-key --certificate --ca-cert` and so on; `ConnectError`
    without these.
    """
    bootstrap = options.get("bootstrap-ca-cert", "")
    given = dict(options) | ({"ca-cert": bootstrap} if bootstrap and not options.get("ca-cert") else {})
    lacking = tuple(
        (LOG, "ERR", f"{word} must be configured to use SSL") for name, word in NEEDED if not given.get(name)
    )
    if lacking:
        raise ConnectError("Protocol not available", lacking)
    tls = Tls(settings_from(Options({name: (value,) for name, value in options.items()})))
    context = tls.client()
    learns = tls.bootstrapping
    if context is None:
        raise CommandError(f"{', '.join(tls.settings.files)}: cannot be used as a TLS identity")

    def secure(sock: Any, host: str) -> sockets.socket:
        try:
            wrapped = context.wrap_socket(sock, server_hostname=tls.server_name(host))
        except ssl.SSLError as error:
            reasons = f"SSL_connect: {error}", *tls.expiring(time.time())
            raise ConnectError("Protocol error", tuple((LOG, "WARN", reason) for reason in reasons)) from None
        if learns:
            # Save the peer's CA certificate and then fail, so that the connection that bootstraps the CA is not used
            # for data.
            raise ConnectError(tls.learn(wrapped) or "Protocol error")
        return wrapped

    return secure
