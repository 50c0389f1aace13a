"""OVSDB schema OVN_IC_Northbound: the global northbound database of interconnected zones.

Tables are classes, columns are attributes, and the sentence below each is its entry in the manual.
"""

from __future__ import annotations

from typing import Annotated, Any

from pyovn.ovsdb.row import EPHEMERAL, Range, Ref, Table

SCHEMA = "OVN_IC_Northbound"
VERSION = "1.3.0"
CKSUM = "1918565391 5082"


class ICNBGlobal(Table, table="IC_NB_Global", root=True, max_rows=1):
    """Global settings of the interconnected availability zones, in one row."""

    nb_ic_cfg: int
    """A sequence number. Clients increment it, then wait for `sb_ic_cfg` to reach it to learn that all earlier changes
    have taken effect.
    """

    sb_ic_cfg: int
    """The sequence number that all availability zones have reached."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    connections: tuple[Ref[Connection], ...]
    """The connection methods of the database server."""

    ssl: Ref[SSL] | None
    """The TLS configuration of the database server."""

    options: dict[str, str]
    """Additional settings, as key-value pairs."""


class TransitSwitch(Table, table="Transit_Switch", indexes=(("name",),), root=True):
    """A logical switch that spans availability zones."""

    name: str
    """The name of the logical switch in each availability zone."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class TransitRouter(Table, table="Transit_Router", indexes=(("name",),), root=True):
    """A logical router that spans availability zones."""

    name: str
    """The name of the logical router in each availability zone."""

    ports: tuple[Ref[TransitRouterPort], ...]
    """The ports of the transit router."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""


class TransitRouterPort(Table, table="Transit_Router_Port", indexes=(("name",),)):
    """A port of a transit router in one availability zone."""

    name: str
    """The name of the logical router port in each availability zone."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    mac: str
    """The Ethernet address."""

    chassis: str
    """The gateway that hosts the port."""

    networks: tuple[str, ...]
    """The IP addresses with prefix lengths."""

    tr_uuid: Ref[Any]
    """The transit router that the port belongs to."""


class Connection(Table, table="Connection", indexes=(("target",),)):
    """A connection method of the database server."""

    target: str
    """The connection method: `ptcp:PORT[:HOST]` or `pssl:…` to listen, `tcp:HOST:PORT` or `ssl:…` to connect."""

    max_backoff: Annotated[int, Range(1000, None)] | None
    """Maximum time between connection attempts, in milliseconds."""

    inactivity_probe: int | None
    """Idle time after which an inactivity probe is sent, in milliseconds; 0 disables probes."""

    other_config: dict[str, str]
    """Additional settings, as key-value pairs."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""

    is_connected: Annotated[bool, EPHEMERAL]
    """Whether at least one connection is established through this target."""

    status: Annotated[dict[str, str], EPHEMERAL]
    """The connection's status: its state, the seconds in that state, the last error, the bound port and the
    locks held.
    """


class SSL(Table, table="SSL", max_rows=1):
    """The TLS configuration of the database server."""

    private_key: str
    """The file with the private key."""

    certificate: str
    """The file with the certificate for the private key."""

    ca_cert: str
    """The file with the CA certificate that verifies peers."""

    bootstrap_ca_cert: bool
    """Whether to accept the first peer's CA certificate and store it in `ca_cert`."""

    ssl_protocols: str
    """The allowed TLS versions, separated by commas."""

    ssl_ciphers: str
    """The allowed ciphers up to TLS 1.2, in OpenSSL's notation."""

    ssl_ciphersuites: str
    """The allowed cipher suites from TLS 1.3 on, in OpenSSL's notation."""

    external_ids: dict[str, str]
    """Key-value pairs for the cloud management system."""
