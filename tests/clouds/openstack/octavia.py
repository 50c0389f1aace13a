"""Takes the place of Octavia's API: calls the OVN provider's driver, runs its event handlers, and keeps the statuses
that they report.

It runs in Neutron's virtual environment, and offers the methods of `Octavia` by XML-RPC on the loopback device.
"""

import logging
import sys
import threading
import time
import uuid
from collections import defaultdict
from unittest import mock
from xmlrpc.server import SimpleXMLRPCServer

NEUTRON = "http://127.0.0.1:9696"
PATIENCE_S = 120


class Octavia:
    def __init__(self):
        import openstack
        from octavia_lib.api.drivers import data_models
        from ovn_octavia_provider import agent, driver
        from ovn_octavia_provider.common import clients

        self._models = data_models
        self._statuses = defaultdict(dict)
        self._pools = {}
        library = mock.patch("octavia_lib.api.drivers.driver_lib.DriverLibrary").start().return_value
        library.update_loadbalancer_status = self._report
        cloud = openstack.connect(
            auth_type="none",
            auth={"endpoint": NEUTRON},
            network_endpoint_override=NEUTRON,
            load_yaml_config=False,
            load_envvars=False,
        )
        clients.get_neutron_client = lambda: cloud.network
        mock.patch.object(agent, "maintenance").start()
        self._driver = driver.OvnProviderDriver()
        threading.Thread(target=agent.OvnProviderAgent, args=(threading.Event(),), daemon=True).start()

    def _report(self, update):
        for rows in update.values():
            for row in rows:
                self._statuses[row["id"]].update(row)

    def _create(self, kind, model, new_id=None, **fields):
        """Create an object of one kind, and wait until it is active. Returns its id and its model."""
        new_id = new_id or str(uuid.uuid4())
        made = model(**{f"{kind.replace('_', '')}_id": new_id}, admin_state_up=True, **fields)
        getattr(self._driver, f"{kind}_create")(made)
        end = time.monotonic() + PATIENCE_S
        while self._statuses[new_id].get("provisioning_status") != "ACTIVE":
            assert time.monotonic() < end, f"{kind}: {self._statuses[new_id]}"
            time.sleep(0.1)
        return new_id, made

    def create_load_balancer(self, project, network, subnet):
        """Returns its id, its address and the id of its port."""
        new_id = str(uuid.uuid4())
        vip, _ = self._driver.create_vip_port(new_id, project, {"vip_network_id": network, "vip_subnet_id": subnet}, [])
        self._create(
            "loadbalancer", self._models.LoadBalancer, new_id, project_id=project, **{"vip_network_id": network, **vip}
        )
        return new_id, vip["vip_address"], vip["vip_port_id"]

    def create_pool(self, load_balancer, protocol, port):
        """Add a listener with a pool. Returns the pool's id."""
        common = {"loadbalancer_id": load_balancer, "protocol": protocol}
        listener, _ = self._create(
            "listener", self._models.Listener, protocol_port=port, default_pool_id=None, **common
        )
        pool, self._pools[pool] = self._create(
            "pool", self._models.Pool, listener_id=listener, lb_algorithm="SOURCE_IP_PORT", **common
        )
        return pool

    def create_member(self, pool, subnet, address, port):
        return self._create(
            "member", self._models.Member, pool_id=pool, subnet_id=subnet, address=address, protocol_port=port
        )[0]

    def create_monitor(self, pool):
        timing = {"delay": 2, "timeout": 2, "max_retries": 1, "max_retries_down": 2}
        return self._create("health_monitor", self._models.HealthMonitor, pool_id=pool, type="TCP", **timing)[0]

    def persist_sessions(self, pool):
        persistence = {"type": "SOURCE_IP", "persistence_timeout": 60}
        self._driver.pool_update(
            self._pools[pool], self._models.Pool(pool_id=pool, admin_state_up=True, session_persistence=persistence)
        )

    def operating_status(self, member):
        return self._statuses[member].get("operating_status")


def main():
    from oslo_config import cfg

    cfg.CONF(["--config-file", sys.argv[1]])
    logging.basicConfig(level=logging.INFO)
    octavia = Octavia()
    with SimpleXMLRPCServer(("127.0.0.1", 9876), allow_none=True, logRequests=False) as server:
        server.register_instance(octavia)
        server.serve_forever()


if __name__ == "__main__":
    main()
