"""Parses a container runtime's request: environment variables and the network's configuration (CNI specification,
section 2).

Each command reads only the fields that it needs, so that an invalid field that makes ADD fail does not also make DEL
fail. Runtimes retry a failed DEL forever.
"""

from __future__ import annotations

from ipaddress import IPv4Address, IPv6Address

from pyovn.cli.containers.errors import (
    DECODING_FAILURE,
    INVALID_CONFIG,
    INVALID_ENVIRONMENT,
    UNSUPPORTED_FIELD,
    CniError,
)
from pyovn.cli.containers.host import MAX_MTU, MIN_MTU, Route, device_mac, digest, is_device_name
from pyovn.core.json_values import text_of, value_of
from pyovn.core.paths import default_nb_db
from pyovn.core.value import Value
from pyovn.packet.address_objects import as_address, as_interface, as_network

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from typing import Any


VERSIONS = ("0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0")
TIMEOUT_S = 30
MAX_TIMEOUT_S = 3600
MAX_BYTES, MAX_DEPTH = 1 << 20, 32
"""The maximum size and nesting depth of a configuration. The largest configuration that runtimes send is for GC, with
about 100 bytes for each container.
"""
MAX_LABEL_LENGTH = 63
MAX_DOMAIN_LENGTH = 253

FIELDS = {
    "switch": "the logical switch (default: the network's name)",
    "northbound": "the northbound database, such as tcp:192.0.2.1:6641 (default: the local one)",
    "privateKey": "for an ssl: remote, the file of the key",
    "certificate": "the file of its certificate",
    "caCert": "the file of the CA certificate",
    "mtu": "the container's MTU (default: the largest that fits into a tunnel)",
    "routes": 'a list of {"dst": NETWORK, "gw": ADDRESS}; "gw" defaults to the router (default: a default route)',
    "hostGateway": "true gives each host an address on the switch, and makes it its containers' default gateway",
    "domain": "a DNS domain, such as containers.internal; OVN then answers queries for NAME and NAME.DOMAIN",
    "dns": "passed on to the runtime, as the specification requires",
    "timeout": f"how many seconds to wait for each of ovn-northd and ovn-controller (default: {TIMEOUT_S})",
}
"""The configuration fields that the plugin defines, with their help texts."""
OF_THE_RUNTIME = ("cniVersion", "cniVersions", "name", "type", "args", "capabilities", "runtimeConfig", "prevResult")
TLS = {"privateKey": "private-key", "certificate": "certificate", "caCert": "ca-cert"}
_DNS_LISTS = ("nameservers", "search", "options")
_KINDS = {str: "a string", int: "an integer", list: "a list", dict: "an object", bool: "true or false"}


class Attachment(Value, frozen=True):
    """An interface of a container in a network."""

    network: str
    container: str
    interface: str

    @property
    def device(self) -> str:
        """The name of the host end of the veth pair, which is also the name of its bridge port."""
        return f"cni{digest(self.network, self.container, self.interface)}"

    def port(self, chassis: str) -> str:
        """The name of the logical port. It begins with the container's id as runtimes abbreviate it."""
        return f"{self.container[:12]}-{digest(chassis, self.network, self.container, self.interface)}"


class AddParameters(Value, frozen=True):
    """The parameters of ADD. The plugin chooses the MAC address, MTU, routes and gateway if they are empty or 0."""

    switch: str
    mac: str
    addresses: tuple[IPv4Address | IPv6Address, ...]
    mtu: int
    routes: tuple[Route, ...] | None
    dns: dict[str, Any]
    name: str
    """The container's name, if the runtime provides it."""
    host_gateway: bool = False
    domain: str = ""
    dns_names: tuple[str, ...] = ()
    """The container's names without the domain; none if there is no domain."""


def decode(data: bytes) -> dict[str, Any]:
    """Parse a configuration. The result contains only values that can be encoded as JSON again."""
    if len(data) > MAX_BYTES:
        raise CniError(DECODING_FAILURE, f"the configuration is longer than {MAX_BYTES} bytes")
    try:
        config = value_of(data.decode(errors="replace"))
        _check_values(config)
    except ValueError as error:
        raise CniError(DECODING_FAILURE, f"the configuration is not JSON: {error}") from None
    if not isinstance(config, dict):
        raise CniError(DECODING_FAILURE, "the configuration is not a JSON object")
    return config


def _check_values(top: object) -> None:
    """Raise `ValueError` for deep nesting, and for values that Python accepts but JSON does not: NaN, infinity and lone
    surrogates.
    """
    level = [top]
    for _ in range(MAX_DEPTH + 1):
        if any(type(value) is float and value - value != 0 for value in level):
            raise ValueError("a JSON number is not finite")
        if not all(_is_unicode(value) for value in level if type(value) is str):
            raise ValueError("a string is not valid Unicode")
        containers = (
            (*value, *value.values()) if type(value) is dict else value
            for value in level
            if isinstance(value, dict | list)
        )
        if not (level := [value for container in containers for value in container]):
            return
    raise ValueError(f"it is nested deeper than {MAX_DEPTH} levels")


def _is_unicode(text: str) -> bool:
    return text.isascii() or text.encode(errors="replace").decode() == text


class Request:
    """One call of the plugin. Each member raises `CniError` if its input is invalid."""

    def __init__(self, env: Mapping[str, str], config: Mapping[str, Any]) -> None:
        self._env = env
        self._config = config
        self.version = _field(self._config, "cniVersion", str, "")

    def _variable(self, name: str, is_valid: Callable[[str], bool]) -> str:
        value = self._env.get(name, "")
        if not is_valid(value):
            raise CniError(INVALID_ENVIRONMENT, f"{name} is invalid: {value!r}" if value else f"{name} is missing")
        return value

    @property
    def network(self) -> str:
        name = _field(self._config, "name", str, "")
        if not _is_identifier(name):
            raise CniError(INVALID_CONFIG, f'"name" is invalid: {name!r}')
        return name

    @property
    def attachment(self) -> Attachment:
        """The attachment that ADD, CHECK and DEL apply to."""
        return Attachment(
            self.network,
            self._variable("CNI_CONTAINERID", _is_identifier),
            self._variable("CNI_IFNAME", is_device_name),
        )

    @property
    def namespace(self) -> str:
        """The file of the container's network namespace."""
        return self._variable("CNI_NETNS", lambda text: text != "" and text.isprintable())

    @property
    def northbound(self) -> tuple[str, dict[str, str]]:
        """The remotes of the northbound database, and the options for TLS."""
        tls = {option: _text(self._config, key, "") for key, option in TLS.items() if key in self._config}
        remotes = _text(self._config, "northbound", default_nb_db(self._env))
        if not any(remote.startswith(("tcp:", "ssl:", "unix:")) for remote in remotes.replace(",", " ").split()):
            raise CniError(
                INVALID_CONFIG,
                f'"northbound" must be a remote such as tcp:IP:PORT, ssl:IP:PORT or unix:FILE, not {remotes!r}',
            )
        return remotes, tls

    @property
    def timeout_s(self) -> int:
        """The time limit of each wait, in seconds. An invalid "timeout" yields the default here; only the `wishes`
        property raises an error for it.
        """
        try:
            return _number(self._config, "timeout", 1, MAX_TIMEOUT_S) or TIMEOUT_S
        except CniError:
            return TIMEOUT_S

    @property
    def previous(self) -> dict[str, Any]:
        """The "prevResult" field: the result of the preceding plugins or, for CHECK, of ADD. "interfaces", "ips" and
        "routes" are always lists of objects, and "dns" is valid.
        """
        result = _field(self._config, "prevResult", dict, {})
        return {
            **result,
            **{key: _objects(result, key) for key in ("interfaces", "ips", "routes")},
            "dns": _dns(result),
        }

    @property
    def valid_attachments(self) -> set[Attachment] | None:
        """The attachments that GC must keep; None if the runtime does not say. A null list counts as empty, because
        runtimes written in Go encode an empty list as null.
        """
        key = "cni.dev/valid-attachments"
        if key not in self._config:
            return None
        pairs = [
            (_field(each, "containerID", str, ""), _field(each, "ifname", str, ""))
            for each in _objects(self._config, key)
        ]
        if not all(map(all, pairs)):
            raise CniError(INVALID_CONFIG, f'an entry of "{key}" lacks "containerID" or "ifname"')
        return {Attachment(self.network, *pair) for pair in pairs}

    @property
    def wishes(self) -> AddParameters:
        """The configuration for ADD. Addresses come from `runtimeConfig`, or else from `args.cni`, or else from
        CNI_ARGS.
        """
        config = self._config
        for key, value in config.items():
            if value and key not in (*FIELDS, *OF_THE_RUNTIME) and not key.startswith("cni.dev/"):
                raise CniError(
                    UNSUPPORTED_FIELD,
                    f'"{key}": {text_of(value)} is not supported; the supported fields are {", ".join(FIELDS)}',
                )
        _number(config, "timeout", 1, MAX_TIMEOUT_S)
        arguments = dict(pair.partition("=")[::2] for pair in self._variable("CNI_ARGS", str.isprintable).split(";"))
        runtime = _field(config, "runtimeConfig", dict, {})
        requested = {
            **_field(_field(config, "args", dict, {}), "cni", dict, {}),
            **{key: value for key, value in runtime.items() if value},
        }
        mac = _field(requested, "mac", str, arguments.get("MAC", ""))
        texts = _field(requested, "ips", list, list(filter(None, arguments.get("IP", "").split(","))))
        addresses = _addresses(texts)
        dns = _dns(config)
        domain = _text(config, "domain", "").lower().removesuffix(".")
        if domain and not _is_domain(domain):
            raise CniError(INVALID_CONFIG, f'"domain" is not a DNS name: {domain!r}')
        name = [part for key in ("K8S_POD_NAMESPACE", "K8S_POD_NAME") if (part := arguments.get(key))]
        aliases = _field(_field(runtime, "aliases", dict, {}), self.network, list, [])
        names = (text.lower() for text in (".".join(reversed(name)), *aliases) if domain and type(text) is str)
        return AddParameters(
            _text(config, "switch", self.network),
            mac and _parsed(device_mac, mac),
            addresses,
            _number(config, "mtu", MIN_MTU, MAX_MTU),
            None if config.get("routes") is None else tuple(map(_route, _objects(config, "routes"))),
            merged_dns({"search": [domain]}, dns) if domain else dns,
            "/".join(name),
            _field(config, "hostGateway", bool, False),
            domain,
            tuple(dict.fromkeys(text for text in names if _is_domain(f"{text}.{domain}"))),
        )


def _dns(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The "dns" field of a configuration or a result, without its null values."""
    dns = _field(fields, "dns", dict, {})
    _field(dns, "domain", str, "")
    for key in _DNS_LISTS:
        if not all(type(each) is str for each in _field(dns, key, list, [])):
            raise CniError(INVALID_CONFIG, f'"{key}" must be a list of strings, not {text_of(dns[key])}')
    return {key: value for key, value in dns.items() if value is not None}


def merged_dns(first: Mapping[str, Any], second: Mapping[str, Any]) -> dict[str, Any]:
    """Both DNS settings in one. Those of `first` take precedence."""
    merged = {**second, **first}
    for key in _DNS_LISTS:
        if key in first and key in second:
            merged[key] = list(dict.fromkeys([*first[key], *second[key]]))
    return merged


def _addresses(texts: list[Any]) -> tuple[IPv4Address | IPv6Address, ...]:
    """The requested addresses, IPv4 first. An address may be repeated, as `podman network reload` does with a fixed
    one.
    """
    by_version: dict[int, IPv4Address | IPv6Address] = {}
    for text in dict.fromkeys(map(str, texts)):
        address = _parsed(as_interface, text).ip
        if by_version.setdefault(address.version, address) != address:
            raise CniError(
                INVALID_CONFIG, f"a container can have only one address of each IP version, not {text_of(texts)}"
            )
    return tuple(by_version[version] for version in sorted(by_version))


def _is_identifier(text: str) -> bool:
    return (
        text.isascii() and text[:1].isalnum() and all(character.isalnum() or character in "_.-" for character in text)
    )


def _is_domain(text: str) -> bool:
    return len(text) <= MAX_DOMAIN_LENGTH and all(
        len(label) <= MAX_LABEL_LENGTH and _is_identifier(label) for label in text.split(".")
    )


def _text(fields: Mapping[str, Any], key: str, default: str) -> str:
    text = _field(fields, key, str, default)
    if not text.isprintable():
        raise CniError(INVALID_CONFIG, f'"{key}" has a control character: {text!r}')
    return text


def _field[T](fields: Mapping[str, Any], key: str, kind: type[T], default: T) -> T:
    value = fields.get(key)
    if value is None:
        return default
    if type(value) is not kind:
        raise CniError(INVALID_CONFIG, f'"{key}" must be {_KINDS[kind]}, not {text_of(value)}')
    return value


def _number(fields: Mapping[str, Any], key: str, low: int, high: int) -> int:
    """An integer field from `low` to `high`, or 0 if it is not set."""
    number = _field(fields, key, int, 0)
    if number and not low <= number <= high:
        raise CniError(INVALID_CONFIG, f'"{key}" must be from {low} to {high}, not {number}')
    return number


def _objects(fields: Mapping[str, Any], key: str) -> list[dict[str, Any]]:
    found = _field(fields, key, list, [])
    if not all(isinstance(each, dict) for each in found):
        raise CniError(INVALID_CONFIG, f'"{key}" must be a list of objects, not {text_of(found)}')
    return found


def _parsed[T](parse: Callable[[str], T], value: object) -> T:
    if "%" in str(value):
        raise CniError(INVALID_CONFIG, f"an IPv6 address cannot have a zone index (%): {value!r}")
    try:
        return parse(str(value))
    except ValueError as error:
        raise CniError(INVALID_CONFIG, str(error)) from None


def _route(fields: Mapping[str, Any]) -> Route:
    if "dst" not in fields or fields.keys() - {"dst", "gw"}:
        raise CniError(
            UNSUPPORTED_FIELD, f'"routes": {text_of(fields)} is not supported; a route has "dst", and may have "gw"'
        )
    destination = _parsed(as_network, fields["dst"])
    gateway = _parsed(as_address, fields["gw"]) if fields.get("gw") else None
    if gateway and gateway.version != destination.version:
        raise CniError(INVALID_CONFIG, f"the route to {destination} has a gateway of another family, {gateway}")
    return Route(str(destination), str(gateway or ""))
