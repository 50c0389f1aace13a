"""A kubelet with two pods under containerd.

There is an API server, but no scheduler, controller manager or kube-proxy.
"""

import shutil

import pytest

from tests.clients.machine import BUSYBOX
from tests.clients.podman import follow
from tests.clients.roots import APT, Layer
from tests.waiting import PATIENCE_S

pytestmark = pytest.mark.skipif(
    not shutil.which("micromamba"), reason="needs micromamba, for Kubernetes from conda-forge"
)

PROGRAMS = "kubernetes-server kubernetes-node kubernetes-client etcd"
LAYER = Layer(
    "kubernetes",
    f"{APT} containerd containernetworking-plugins openssl",
    f"micromamba create -q -y -p $PWD/kubernetes --override-channels -c conda-forge {PROGRAMS}",
)

WITHIN_A_CONTAINER = """
systemctl stop containerd; mount -t tmpfs storage /var/lib/containerd; ln -sf null /dev/kmsg
for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1 vm/panic_on_oom=0; do
    file=$(mktemp); echo ${setting#*=} >$file; mount --bind $file /proc/sys/${setting%=*}
done
cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/busybox:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni.bin_dir = "/usr/lib/cni"
END
systemctl start containerd
"""
"""Set-up for running in a container. The kubelet requires some sysctls that are read-only here, so files are mounted
over them.
"""
IMAGE = f"""
{BUSYBOX}
tar -C rootfs -cf layer.tar .; sum=$(sha256sum <layer.tar | cut -c -64)
printf '{{"architecture": "%s", "os": "linux", "config": {{"Entrypoint": ["/bin/sleep", "1d"], "Env": ["PATH=/bin"]}},
    "rootfs": {{"type": "layers", "diff_ids": ["sha256:%s"]}}}}' $(dpkg --print-architecture) $sum >config.json
echo '[{{"Config": "config.json", "RepoTags": ["localhost/busybox:1"], "Layers": ["layer.tar"]}}]' >manifest.json
tar -c manifest.json config.json layer.tar | ctr --namespace k8s.io images import -
"""
CLUSTER = """
ln -s /opt/kubernetes/bin/* /usr/local/bin
ip link add node up type bridge; ip address add 192.0.2.1/24 dev node
openssl genrsa -out accounts.key 2048; echo test,admin,1,system:masters >tokens
systemd-run --same-dir etcd
systemd-run --same-dir kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir=. --advertise-address=192.0.2.1 \
    --service-cluster-ip-range=10.96.0.0/24 --service-account-{key-file,signing-key-file}=accounts.key \
    --service-account-issuer=https://localhost --token-auth-file=tokens --disable-admission-plugins=ServiceAccount
kubectl config set-cluster c --server=https://127.0.0.1:6443 --insecure-skip-tls-verify
kubectl config set-credentials u --token=test; kubectl config set-context c --cluster=c --user=u; kubectl config use-context c
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupsPerQOS: false
enforceNodeAllocatable: []
localStorageCapacityIsolation: false
failSwapOn: false
oomScoreAdj: 1
evictionHard: {memory.available: 1Mi}
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
END
"""  # noqa: E501
PODS = f"""
systemd-run --same-dir kubelet --config kubelet.yaml --kubeconfig .kube/config --node-ip 192.0.2.1
for pod in a b; do
    kubectl run $pod --image localhost/busybox:1 --image-pull-policy Never --overrides '{{"spec": {{"nodeName": "host1"}}}}' \
        --command -- httpd -f -h /www
done
kubectl wait --for=condition=Ready pod/a pod/b --timeout={PATIENCE_S}s
"""  # noqa: E501
FROM_A = (
    "ctr --namespace k8s.io tasks exec --exec-id $RANDOM $(kubectl get pod a -o jsonpath={..containerID} | "
    "cut -d / -f 3)"
)
PORTS = "ovn-nbctl --bare --columns=external_ids find Logical_Switch_Port type!=router; ovs-vsctl list-ports br-int"


def test_pods_reach_each_other_directly_and_by_load_balancer_and_are_cleaned_up(machine):
    machine.join()
    follow(machine, "Create a network")
    machine.sh(WITHIN_A_CONTAINER + IMAGE + CLUSTER)
    machine.until("kubectl get --raw /readyz")
    machine.sh(PODS)
    assert "cni-name=default/b" in machine.sh(PORTS)
    ipv4, ipv6 = machine.sh("kubectl get pod b -o jsonpath={.status.podIPs[*].ip}").split()
    machine.sh(f"ovn-nbctl --wait=hv lb-add web 10.96.0.80:8080 {ipv4}:80 tcp -- ls-lb-add net0 web")
    for address in (ipv4, f"[{ipv6}]", "10.96.0.80:8080"):
        assert machine.until(f"{FROM_A} wget -q -O - http://{address}/") == "hello\n"
    machine.sh("kubectl delete pod a b --grace-period=1")
    machine.until(f'test -z "$({PORTS})"')
