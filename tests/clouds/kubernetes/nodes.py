"""The machines of a Kubernetes cluster: the control plane, and the nodes, each of which is an OVN zone of its own."""

import sys
from pathlib import Path

from tests.clouds.kubernetes import kubelet
from tests.clouds.kubernetes.api import ADDRESS, CUSTOM_KINDS, SERVER, TOKEN, Api
from tests.clouds.machines import GUEST, Machine
from tests.clouds.ovn import Node
from tests.clouds.site import UPLINK, UPLINK6
from tests.waiting import PATIENCE_S, eventually

PROGRAMS = Path(__file__).resolve().parents[3] / ".venv/kubernetes/bin"
CNI_CONFIGURATION = "/etc/cni/net.d/10-ovn-kubernetes.conf"
_SERVICE_SUBNETS = "10.96.0.0/16,fd00:10:96::/112"
_OVNKUBE = f"""
    ovnkube --k8s-apiserver={SERVER} --k8s-token={TOKEN} --k8s-service-cidrs={_SERVICE_SUBNETS} --mtu=1400 --loglevel=4
    --cluster-subnets=10.244.0.0/16/24,fd00:10:244::/48/64
    --gateway-v4-masquerade-subnet=169.254.0.0/17 --gateway-v6-masquerade-subnet=fd69::/112
    --enable-admin-network-policy --enable-egress-firewall --enable-egress-ip --egressip-reachability-total-timeout=0
    --enable-multicast --enable-svc-template-support
"""
_SEGMENTATION = "--enable-multi-network --enable-network-segmentation"
_API_SERVER = f"""
    kube-apiserver --etcd-servers=http://127.0.0.1:2379 --watch-cache=false --feature-gates=WatchList=false
    --feature-gates=TranslateStreamCloseWebsocketRequests=false
    --advertise-address={ADDRESS} --cert-dir=etc --service-cluster-ip-range={_SERVICE_SUBNETS}
    --service-account-key-file=etc/accounts.key --service-account-signing-key-file=etc/accounts.key --service-account-issuer={SERVER}
    --token-auth-file=etc/tokens --disable-admission-plugins=ServiceAccount --enable-priority-and-fairness=false
"""  # noqa: E501
"""This release of etcd is too old for the watch cache and for streamed lists, and `kubelet.py` speaks no SPDY."""
_KUBECONFIG = f"""
current-context: test
contexts: [{{name: test, context: {{cluster: test, user: test}}}}]
clusters: [{{name: test, cluster: {{server: "{SERVER}", certificate-authority: apiserver.crt}}}}]
users: [{{name: test, user: {{token: {TOKEN}}}}}]
"""
_OWN_DIRECTORIES = """
    for place in openvswitch ovn ovn-kubernetes systemd; do mkdir -p /run/$place; mount --bind run /run/$place; done
    mkdir run/etc run/overlay; mount -t overlay -o lowerdir=/etc,upperdir=$PWD/run/etc,workdir=$PWD/run/overlay overlay /etc
    touch /etc/resolv.conf
"""  # noqa: E501
"""ovnkube has fixed paths, and it writes to /etc."""


def is_installed():
    return (PROGRAMS / "ovnkube").exists()


def _add_programs(machine):
    machine.environment["PATH"] = f"{Path(__file__).parent}:{machine.environment['PATH']}:{PROGRAMS}"
    machine.environment["KUBE_FEATURE_WatchListClient"] = "false"


def _one_line(command):
    return " ".join(command.split())


class ControlPlane(Machine):
    """etcd, the API server, the controller for endpoints, and ovnkube's cluster manager."""

    def __init__(self, parent, fabric, *, has_segmentation):
        super().__init__(parent, "control")
        _add_programs(self)
        fabric.connect(self, "public", f"{ADDRESS}/24")
        (self.directory / "etc/tokens").write_text(f"{TOKEN},admin,1,system:masters\n")
        (self.directory / "etc/kubeconfig").write_text(_KUBECONFIG)
        self.environment |= {
            "KUBECONFIG": str(self.directory / "etc/kubeconfig"),
            "KUBECACHEDIR": str(self.directory / "run/cache"),
        }
        self.environment["no_proxy"] = "*"
        self.sh("openssl ecparam -name prime256v1 -genkey -noout -out etc/accounts.key")
        self.start("etcd", "exec etcd --data-dir run/etcd")
        self.start("kube-apiserver", f"exec {_one_line(_API_SERVER)}")
        certificate = self.directory / "etc/apiserver.crt"
        eventually((self.directory / "etc/apiserver.key").exists)
        self.api = Api(self, certificate)
        eventually(self.api.is_ready)
        for name, kind in CUSTOM_KINDS.items():
            self.api.define(name, kind)
        self.api.create("Namespace", "ovn-kubernetes")
        controllers = "--controllers=endpointslice --leader-elect=false --secure-port=0"
        self.start("kube-controller-manager", f"exec kube-controller-manager --kubeconfig=etc/kubeconfig {controllers}")
        self.ovnkube = f"{_one_line(_OVNKUBE)} --k8s-cacert={certificate} {_SEGMENTATION * has_segmentation}"
        """The command, with the options that all its instances share."""
        self.start("ovnkube", f"exec {self.ovnkube} --init-cluster-manager {self.name}")


class Worker(Node):
    """A node with all of OVN's daemons, which are started as in ovn-kubernetes's image."""

    def __init__(self, parent, fabric, number):
        self._mounts_of = None
        super().__init__(parent, f"n{number}")
        _add_programs(self)
        self.port = f"k8s-{self.name}"
        self.addresses = f"172.24.4.1{number}", f"2001:db8:4::1{number}"
        self.databases = [self.directory / "etc" / f"ovn{name}_db.db" for name in ("nb", "sb")]
        fabric.connect(self, "public", f"{self.addresses[0]}/24", f"{self.addresses[1]}/64")
        self.sh(f"ip route add default via {UPLINK}; ip route add default via {UPLINK6}")
        self.sh("sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1")
        self.start("mounts", f"{_OWN_DIRECTORIES}\necho $$ >run/pid; mv run/pid run/mounts.pid; exec sleep infinity")
        eventually((self.directory / "run/mounts.pid").exists)
        self._mounts_of = self.pid_of("mounts")
        self.start("systemd", f"exec {GUEST} systemd")
        self.serve()
        self._start_daemons()

    def _command(self, script):
        if self._mounts_of is None:
            return super()._command(script)
        return ["nsenter", f"--target={self._mounts_of}", "--net", "--mount", "--wd", "bash", "-e", "-c", script]

    def _start_daemons(self):
        for half in ("--no-ovs-vswitchd", "--no-ovsdb-server"):
            self.sh(f"ovs-ctl start {half} --system-id=random --delete-transient-ports")
        for database in ("nb", "sb"):
            self.start(database, f"exec ovn-ctl run_{database}_ovsdb --no-monitor")
            eventually((self.directory / f"run/ovn{database}_db.sock").exists)
        self.nbctl(f"set NB_Global . name={self.name} options:name={self.name} options:northd-backoff-interval-ms=300")
        self.sh("ovn-ctl start_northd --no-monitor --ovn-manage-ovsdb=no; ovn-ctl --no-monitor start_controller")

    def join(self, control, gateway_mode):
        """Register the node, and start its ovnkube."""
        addresses = [{"type": "InternalIP", "address": address} for address in self.addresses]
        status = {"addresses": addresses, "conditions": [{"type": "Ready", "status": "True"}]}
        # The cluster manager can patch only annotations that exist.
        control.api.create(
            "Node", self.name, {"kubernetes.io/hostname": self.name}, {"registered": "true"}, status=status
        )
        roles = f"--init-ovnkube-controller {self.name} --init-node {self.name}"
        gateway = f"--gateway-mode={gateway_mode} --gateway-interface=public --nodeport"
        metrics = "--export-ovs-metrics --metrics-bind-address=127.0.0.1:9410 --ovn-metrics-bind-address=127.0.0.1:9476"
        self.start("ovnkube", f"exec {control.ovnkube} {roles} {gateway} {metrics}")

    def serve_exec(self):
        """Start the mock of the kubelet, for `kubectl exec`."""
        self.sh("openssl req -x509 -newkey ed25519 -nodes -subj /CN=kubelet -keyout - >run/kubelet.pem")
        self.start("kubelet", f"exec {sys.executable} -P {kubelet.__file__} {self.addresses[0]} run/kubelet.pem")
        eventually(lambda: self.sh(f"ss -Htln sport = {kubelet.PORT}"))

    def await_network(self):
        eventually((self.directory / "run" / CNI_CONFIGURATION.removeprefix("/")).exists)

    def nbctl(self, words):
        return self.sh(f"ovn-nbctl --timeout={PATIENCE_S} {words}")
