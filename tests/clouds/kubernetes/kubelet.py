"""A mock of the kubelet's endpoint for `kubectl exec`: `kubelet.py ADDRESS PEM_FILE`. It runs on a node, in the node's
directory.

The API server passes kubectl's WebSocket on to it. The first byte of each message is the number of its stream.
"""

import base64
import hashlib
import http.server
import json
import ssl
import struct
import subprocess
import sys
from urllib.parse import parse_qs, urlsplit

PORT = 10250
PROTOCOL = "v5.channel.k8s.io"
STDOUT = 1
STDERR = 2
STATUS = 3
CHUNK = 1 << 15
TIMEOUT_S = 60
_WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
_BINARY = 0x82
_CLOSE = 0x88
_NORMAL_CLOSURE = struct.pack("!H", 1000)
_IN_CONTAINER = ["unshare", "--mount", "sh", "-ec", 'mkdir -p /etc/ovn; mount --bind etc /etc/ovn; exec "$@"', "-"]
"""ovn-kubernetes's database containers have the node's database directory at /etc/ovn."""


def _status(code):
    if not code:
        return {"status": "Success"}
    return {
        "status": "Failure",
        "reason": "NonZeroExitCode",
        "details": {"causes": [{"reason": "ExitCode", "message": str(code)}]},
    }


class Exec(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    timeout = TIMEOUT_S

    def do_GET(self):
        url = urlsplit(self.path)
        if not url.path.startswith("/exec/") or PROTOCOL not in self.headers.get("Sec-WebSocket-Protocol", ""):
            self.send_error(404)
            return
        self._upgrade()
        command = [*_IN_CONTAINER, *parse_qs(url.query)["command"]]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT_S)
        for stream, data in (
            (STDOUT, done.stdout),
            (STDERR, done.stderr),
            (STATUS, json.dumps(_status(done.returncode)).encode()),
        ):
            for start in range(0, len(data), CHUNK):
                self._send(_BINARY, bytes([stream]) + data[start : start + CHUNK])
        self._send(_CLOSE, _NORMAL_CLOSURE)
        # Closing the socket before the client has answered could reset the connection, and lose output.
        self.rfile.read(1)
        self.close_connection = True

    def _upgrade(self):
        digest = hashlib.sha1((self.headers["Sec-WebSocket-Key"] + _WEBSOCKET_GUID).encode()).digest()
        self.send_response(101)
        self.send_header("Connection", "Upgrade")
        self.send_header("Upgrade", "websocket")
        self.send_header("Sec-WebSocket-Protocol", PROTOCOL)
        self.send_header("Sec-WebSocket-Accept", base64.b64encode(digest).decode())
        self.end_headers()

    def _send(self, kind, payload):
        size = bytes([len(payload)]) if len(payload) < 126 else struct.pack("!BH", 126, len(payload))
        self.wfile.write(bytes([kind]) + size + payload)


if __name__ == "__main__":
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(sys.argv[2])
    server = http.server.ThreadingHTTPServer((sys.argv[1], PORT), Exec)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()
