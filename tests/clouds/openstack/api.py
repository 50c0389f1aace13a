"""A client of Neutron's API."""

import json
import urllib.error
import urllib.request

from tests.integration.traffic import inside

ENDPOINT = "http://127.0.0.1:9696"
_SLOWEST_REQUEST_S = 600
_HEADERS = {"Content-Type": "application/json", "X-Roles": "admin,service"}


class ApiError(Exception):
    """Neutron has refused a request."""


class Api:
    """Neutron's API on the loopback device of the central node."""

    def __init__(self, central):
        self._central = central
        self._opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def call(self, method, path, body=None):
        """Send a request. An answer with one member is unwrapped."""
        request = urllib.request.Request(
            f"{ENDPOINT}/v2.0/{path}", body and json.dumps(body).encode(), _HEADERS, method=method
        )
        try:
            with inside(self._central.name), self._opener.open(request, timeout=_SLOWEST_REQUEST_S) as reply:
                answer = json.loads(reply.read() or "{}")
        except urllib.error.HTTPError as error:
            raise ApiError(f"{method} {path}: {error.code} {error.read().decode()}") from None
        return next(iter(answer.values())) if len(answer) == 1 else answer

    def answers(self):
        try:
            return self.call("GET", "networks") is not None
        except OSError, ApiError:
            return False

    def create(self, collection, **fields):
        return Resource(self, collection, self.call("POST", collection, {_singular(collection): fields}))


class Resource(dict):
    """An object of the API, with its fields as they were last read."""

    def __init__(self, api, collection, fields):
        super().__init__(fields)
        self._api = api
        self._kind = _singular(collection)
        self.id = fields["id"]
        self.path = f"{collection}/{self.id}"

    def read(self):
        self.update(self._api.call("GET", self.path))
        return self

    def set(self, **fields):
        self.update(self._api.call("PUT", self.path, {self._kind: fields}))

    def act(self, action, **body):
        self._api.call("PUT", f"{self.path}/{action}", body)

    def create(self, collection, **fields):
        """Create an object that belongs to this one."""
        return self._api.create(f"{self.path}/{collection}", **fields)

    def delete(self):
        self._api.call("DELETE", self.path)


def address_in(fixed_ips, version):
    """The first IPv4 or IPv6 address in a list of `fixed_ips`."""
    return next(each["ip_address"] for each in fixed_ips if (":" in each["ip_address"]) == (version == 6))


def _singular(collection):
    word = collection.rpartition("/")[2].replace("-", "_")
    return word.removesuffix("ies") + "y" if word.endswith("ies") else word.removesuffix("s")
