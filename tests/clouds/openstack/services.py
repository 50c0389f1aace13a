"""Starts MariaDB, Neutron's services and Octavia's provider from the directories that `install.sh` fills."""

import configparser
import shutil
import time
from pathlib import Path

from tests.clouds.machines import GUEST
from tests.clouds.ovn import NORTHBOUND, SOUTHBOUND
from tests.integration.needs import DEBIAN
from tests.waiting import eventually

VENV = DEBIAN.parents[1] / "openstack"
DNS_SERVER = "198.51.100.53"
DNS_SERVER6 = "2001:db8:ffff::53"
AGENT_DOWN_S = 20
"""Neutron reports an agent as dead after this time."""
_MIGRATED = VENV / "sql"
"""MariaDB's files with Neutron's empty tables. They are kept, because the migration takes minutes."""
_PATH = f"export PYTHONWARNINGS=ignore PATH={VENV}/bin:{DEBIAN}/sbin:{DEBIAN}/bin:$PATH"
_MARIADB = (
    f"--no-defaults --basedir={DEBIAN} --user=root --datadir=$PWD/sql --innodb-log-file-size=16M "
    "--innodb-flush-log-at-trx-commit=0"
)
_OVN = {"ovn_nb_connection": NORTHBOUND, "ovn_sb_connection": SOUTHBOUND}
_SLOW_S = 900


def is_installed():
    return (
        (VENV / "requirements.txt").exists()
        and (DEBIAN / "sbin/mariadbd").exists()
        and (DEBIAN / "sbin/haproxy").exists()
    )


def _write(path, sections):
    config = configparser.ConfigParser(interpolation=None)
    config.read_dict(sections)
    with path.open("w") as file:
        config.write(file)


def configure(central, *, distributes_floating_ips=False, remotes=_OVN):
    """Write neutron.conf. `remotes` has the settings for both databases."""
    directory = central.directory
    general = {
        "auth_strategy": "noauth",
        "core_plugin": "ml2",
        "service_plugins": "ovn-router,qos,port_forwarding,segments,trunk,log",
        "transport_url": "fake://",
        "api_paste_config": VENV / "etc/neutron/api-paste.ini",
        "state_path": directory / "neutron",
        "host": central.name,
        "dns_domain": "cloud.test.",
        "agent_down_time": AGENT_DOWN_S,
        "notify_nova_on_port_status_changes": False,
        "notify_nova_on_port_data_changes": False,
    }
    ovn = {
        "ovn_metadata_enabled": True,
        "ovsdb_retry_max_interval": 4,
        "enable_distributed_floating_ip": distributes_floating_ips,
    }
    sections = {
        "DEFAULT": general,
        "quotas": {"quota_driver": "neutron.db.quota.driver_null.DbQuotaDriverNull"},
        "oslo_concurrency": {"lock_path": directory / "neutron/lock"},
        "database": {"connection": f"mysql+pymysql://root@localhost/neutron?unix_socket={directory}/run/sql.sock"},
        "ml2": {
            "mechanism_drivers": "ovn",
            "type_drivers": "geneve,flat,vlan,local",
            "project_network_types": "geneve",
            "extension_drivers": "port_security,qos,dns_domain_ports",
        },
        "ml2_type_geneve": {"vni_ranges": "1:65536", "max_header_size": 38},
        "ml2_type_flat": {"flat_networks": "public"},
        "ml2_type_vlan": {"network_vlan_ranges": "public:100:200"},
        "ovs": {"igmp_snooping_enable": True},
        "ovn": remotes | ovn | {"dns_servers": DNS_SERVER},
    }
    _write(directory / "neutron.conf", sections)


def start_database(central):
    if not _MIGRATED.exists():
        central.sh(
            f"{_PATH}; mariadb-install-db {_MARIADB} --auth-root-authentication-method=normal --skip-test-db "
            "--skip-name-resolve"
        )
        _serve_sql(central)
        central.sh(f"{_PATH}; mariadb --no-defaults -S run/sql.sock -e 'create database neutron character set utf8mb4'")
        central.sh(f"{_PATH}; neutron-db-manage --config-file neutron.conf upgrade heads", _SLOW_S)
        central.stop("sql")
        shutil.move(central.directory / "sql", _MIGRATED)
    shutil.copytree(_MIGRATED, central.directory / "sql")
    _serve_sql(central)


def _serve_sql(central):
    central.start(
        "sql",
        f"{_PATH}; exec mariadbd {_MARIADB} --socket={central.directory}/run/sql.sock --skip-networking "
        "--debug-no-sync",
    )
    eventually(lambda: central.succeeds(f"{_PATH}; mariadb --no-defaults -S run/sql.sock -e 'select 1'"))


def start_neutron(central, api):
    """Start or restart the API server and the maintenance worker."""
    server = f"--module neutron.wsgi.api:application --virtualenv {VENV} --set start-time={int(time.time())}"
    workers = "--master --processes 1 --threads 4 --enable-threads --lazy-apps --die-on-term"
    http = "--http-socket 127.0.0.1:9696 --buffer-size 65535 --add-header 'Connection: close' --disable-logging"
    files = "OS_NEUTRON_CONFIG_DIR=$PWD OS_NEUTRON_CONFIG_FILES=neutron.conf"
    central.start("neutron-api", f"{_PATH}; {files} exec uwsgi {server} {workers} {http}")
    eventually(api.answers)
    central.start("neutron-maintenance", f"{_PATH}; exec neutron-ovn-maintenance-worker --config-file neutron.conf")


def repair_databases(central):
    """Make the northbound database agree with Neutron's."""
    words = "--config-file neutron.conf --sync_plugin neutron_nb_sync --ovn-neutron_sync_mode repair"
    central.sh(f"{_PATH}; neutron-ovn-db-sync-util {words}", _SLOW_S)


def start_agent(host):
    """Start `neutron-ovn-agent` with its metadata extension, and a mock of Nova's metadata service."""
    state = host.directory / "agent"
    state.mkdir(exist_ok=True)
    nova = {"nova_metadata_host": "127.0.0.1", "nova_metadata_port": 8775, "metadata_proxy_shared_secret": "test"}
    sections = {
        "DEFAULT": {"state_path": state, "host": host.hostname} | nova,
        "agent": {"extensions": "metadata", "root_helper": "env"},
        "oslo_concurrency": {"lock_path": state / "lock"},
        "ovs": {"ovsdb_connection": f"unix:{host.directory}/run/db.sock"},
        "ovn": _OVN | {"ovsdb_retry_max_interval": 4},
    }
    _write(host.directory / "agent.conf", sections)
    host.start("nova", f"exec {GUEST} nova")
    # The agent names its namespaces after networks, so each host needs a /run/netns of its own.
    own_namespaces = "mount --make-rprivate /run; mount -t tmpfs none /run/netns"
    host.start("neutron-agent", f"{_PATH}; {own_namespaces}; exec neutron-ovn-agent --config-file $PWD/agent.conf")


def start_octavia(central):
    _write(central.directory / "octavia.conf", {"ovn": _OVN})
    central.start("octavia", f"{_PATH}; exec python -I {Path(__file__).with_name('octavia.py')} octavia.conf")
    eventually(lambda: central.sh("ss -Htln sport = 9876"))
