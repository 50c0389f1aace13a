"""A Kubernetes cluster with ovn-kubernetes, and its pods and services. The harness does the kubelet's work."""

import json
import tempfile
from pathlib import Path
from typing import NamedTuple

from tests.clouds.kubernetes.nodes import CNI_CONFIGURATION, ControlPlane, Worker
from tests.clouds.machines import Machine
from tests.docs.pages import blocks
from tests.waiting import eventually

_NETWORKS = "k8s.ovn.org/pod-networks"


class Service(NamedTuple):
    addresses: list[str]
    """The cluster IPs, for IPv4 and IPv6."""
    tcp_node_port: str
    udp_node_port: str


class Pod(Machine):
    """A network namespace that the real CNI plugin has connected, with the servers that answer probes."""

    def __init__(self, cluster, key, node, labels):
        self._api = cluster.api
        self.key = key
        self.node = node
        self._api_namespace, name = key.split("/")
        super().__init__(cluster.site.directory, name)
        self._uid = _create_pod(self._api, key, node, labels)["metadata"]["uid"]
        self._call_plugin("ADD")
        networks = json.loads(self._api.get("Pod", key)["metadata"]["annotations"][_NETWORKS])
        primary = next(network for network in networks.values() if network["role"] == "primary")
        self.addresses = _addresses_in(primary)
        """The IPv4 and the IPv6 address on the pod's primary network."""
        self.port = node.nbctl(
            f"--bare --columns=name find Logical_Switch_Port addresses='\"{primary['mac_address']} "
            f"{' '.join(self.addresses)}\"'"
        )
        self.serve()
        _report_running(self._api, key, _addresses_in(networks["default"]))

    def _call_plugin(self, command):
        arguments = f"K8S_POD_NAMESPACE={self._api_namespace};K8S_POD_NAME={self.name};K8S_POD_UID={self._uid}"
        sandbox = f"CNI_CONTAINERID={self._uid.replace('-', '')} CNI_NETNS=/run/netns/{self.name} CNI_IFNAME=eth0"
        self.node.sh(
            f"CNI_COMMAND={command} {sandbox} CNI_ARGS='{arguments}' CNI_PATH=/ ovn-k8s-cni-overlay "
            f"<{CNI_CONFIGURATION}"
        )

    def delete(self):
        self.stop("servers")
        self._call_plugin("DEL")
        self._api.delete("Pod", self.key)


def _addresses_in(network):
    return [address.partition("/")[0] for address in network["ip_addresses"]]


def _create_pod(api, key, node, labels, **spec):
    return api.create(
        "Pod", key, labels, spec={"nodeName": node.name, "containers": [{"name": "main", "image": "none"}], **spec}
    )


def _report_running(api, key, addresses):
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    api.patch("Pod", key, status=status | {"podIP": addresses[0], "podIPs": [{"ip": address} for address in addresses]})


class Cluster:
    """A dual-stack cluster with one node for each of `gateway_modes`."""

    def __init__(self, site, gateway_modes, *, has_segmentation=False):
        self.site = site
        site.central = self
        self.control = control = site.add(ControlPlane(site.directory, site.fabric, has_segmentation=has_segmentation))
        self.api = control.api
        self.nodes = []
        for number, mode in enumerate(gateway_modes, 1):
            self.nodes.append(site.add(Worker(site.directory, site.fabric, number)))
            self.nodes[-1].join(control, mode)
        for node in self.nodes:
            node.await_network()
        self.databases = [file for node in self.nodes for file in node.databases]

    def sync(self):
        for node in self.nodes:
            node.nbctl("--wait=hv sync")

    def record_with_kubectl(self):
        """Let the site collect the databases for its record as a user does.

        The pods have the names of ovn-kubernetes's Helm chart.
        """
        containers = [{"name": name, "image": "none"} for name in ("nb-ovsdb", "sb-ovsdb", "ovnkube-controller")]
        for node in self.nodes:
            node.serve_exec()
            key = f"ovn-kubernetes/ovnkube-node-{node}"
            _create_pod(self.api, key, node, {"app": "ovnkube-node"}, hostNetwork=True, containers=containers)
            _report_running(self.api, key, node.addresses)
        self.site.collect = self._collected

    def collect_into(self, directory):
        """Run the manual's commands that collect the databases of all nodes. Returns the directory that they make."""
        (script,) = blocks("docs/guides/kubernetes.md", "Collect the databases")
        zones = Path(directory, "zones")

        def are_whole():
            # `kubectl exec` can lose output, with or without an error:
            # https://github.com/kubernetes/kubernetes/issues/124571.
            done = self.control.run(f"cd {directory}; rm -rf zones; set -o pipefail\n{script}")
            if done.returncode:
                print(f"The databases were not collected: exit status {done.returncode}\n{done.stdout}")
                return False
            contents = (file.read_bytes() for file in zones.iterdir())
            return all(content.startswith(b"OVSDB JSON") and b'"tables"' in content for content in contents)

        eventually(are_whole)
        return zones

    def _collected(self):
        with tempfile.TemporaryDirectory() as directory:
            return {file.name: file.read_bytes() for file in self.collect_into(directory).iterdir()}

    def pod(self, key, node, **labels):
        return self.site.add(Pod(self, key, node, labels))

    def pod_on_host_network(self, key, node, **labels):
        """Add a pod whose servers are those of the node."""
        _create_pod(self.api, key, node, labels, hostNetwork=True)
        _report_running(self.api, key, node.addresses)

    def service(self, key, app, **spec):
        """Add a service with node ports for the pods with the label `app`.

        It sends tcp/80 to 8080, and udp/53 to 5000.
        """
        ports = [
            {"name": "web", "port": 80, "targetPort": 8080},
            {"name": "dns", "protocol": "UDP", "port": 53, "targetPort": 5000},
        ]
        spec |= {"type": "NodePort", "ipFamilyPolicy": "RequireDualStack", "selector": {"app": app}, "ports": ports}
        created = self.api.create("Service", key, spec=spec)["spec"]
        tcp, udp = (port["nodePort"] for port in created["ports"])
        return Service(created["clusterIPs"], f"tcp/{tcp}", f"udp/{udp}")

    def user_defined_network(self, namespace, topology, subnets):
        """Add a namespace with a primary network of its own, of the topology `Layer2` or `Layer3`."""
        self.api.create("Namespace", namespace, {"k8s.ovn.org/primary-user-defined-network": ""})
        key = f"{namespace}/network"
        self.api.create(
            "UserDefinedNetwork",
            key,
            spec={"topology": topology, topology.lower(): {"role": "Primary", "subnets": subnets}},
        )
        eventually(lambda: "NetworkAllocationSucceeded" in str(self.api.get("UserDefinedNetwork", key).get("status")))
