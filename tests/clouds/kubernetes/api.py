"""A client of the Kubernetes API."""

import json
import ssl
import urllib.error
import urllib.request
from typing import NamedTuple

from tests.integration.traffic import inside
from tests.waiting import PATIENCE_S

ADDRESS = "172.24.4.5"
SERVER = f"https://{ADDRESS}:6443"
TOKEN = "test"


class Kind(NamedTuple):
    version: str
    plural: str
    has_namespace: bool = True


CUSTOM_KINDS = {
    "AdminNetworkPolicy": Kind("policy.networking.k8s.io/v1alpha1", "adminnetworkpolicies", has_namespace=False),
    "BaselineAdminNetworkPolicy": Kind(
        "policy.networking.k8s.io/v1alpha1", "baselineadminnetworkpolicies", has_namespace=False
    ),
    "ClusterUserDefinedNetwork": Kind("k8s.ovn.org/v1", "clusteruserdefinednetworks", has_namespace=False),
    "EgressFirewall": Kind("k8s.ovn.org/v1", "egressfirewalls"),
    "EgressIP": Kind("k8s.ovn.org/v1", "egressips", has_namespace=False),
    "NetworkAttachmentDefinition": Kind("k8s.cni.cncf.io/v1", "network-attachment-definitions"),
    "UserDefinedNetwork": Kind("k8s.ovn.org/v1", "userdefinednetworks"),
}
_KINDS = CUSTOM_KINDS | {
    "CustomResourceDefinition": Kind("apiextensions.k8s.io/v1", "customresourcedefinitions", has_namespace=False),
    "Namespace": Kind("v1", "namespaces", has_namespace=False),
    "NetworkPolicy": Kind("networking.k8s.io/v1", "networkpolicies"),
    "Node": Kind("v1", "nodes", has_namespace=False),
    "Pod": Kind("v1", "pods"),
    "Service": Kind("v1", "services"),
}


class ApiError(Exception):
    """The API server has refused a request."""


class Api:
    """The API server, from its own machine. The name of an object in a namespace is `NAMESPACE/NAME`."""

    def __init__(self, machine, certificate):
        self._machine = machine
        https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=certificate))
        self._opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), https)

    def _call(self, method, path, body=None):
        media_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": media_type}
        request = urllib.request.Request(f"{SERVER}/{path}", body and json.dumps(body).encode(), headers, method=method)
        try:
            with inside(self._machine.name), self._opener.open(request, timeout=PATIENCE_S) as reply:
                return reply.read()
        except urllib.error.HTTPError as error:
            raise ApiError(f"{method} {path}: {error.code} {error.read().decode()}") from None

    def is_ready(self):
        try:
            return self._call("GET", "readyz") == b"ok"
        except OSError, ApiError:
            return False

    def create(self, kind, name, labels=None, annotations=None, **fields):
        metadata = {"name": name.rpartition("/")[2], "labels": labels, "annotations": annotations}
        body = {"apiVersion": _KINDS[kind].version, "kind": kind, "metadata": metadata, **fields}
        return json.loads(self._call("POST", _path(kind, name).rpartition("/")[0], body))

    def get(self, kind, name):
        return json.loads(self._call("GET", _path(kind, name)))

    def patch(self, kind, name, **fields):
        self._call("PATCH", _path(kind, name) + "/status" * ("status" in fields), fields)

    def delete(self, kind, name):
        self._call("DELETE", _path(kind, name) + "?gracePeriodSeconds=0")

    def define(self, name, kind):
        """Add a custom kind without a schema. So its objects get no defaults, and are not validated."""
        group, version = kind.version.split("/")
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        served = {"name": version, "served": True, "storage": True, "schema": schema}
        if name != "EgressIP":  # ovnkube writes an egress IP's status together with the object.
            served["subresources"] = {"status": {}}
        spec = {"group": group, "names": {"kind": name, "plural": kind.plural}, "versions": [served]}
        spec["scope"] = "Namespaced" if kind.has_namespace else "Cluster"
        approval = {"api-approved.kubernetes.io": "unapproved"}
        self.create("CustomResourceDefinition", f"{kind.plural}.{group}", annotations=approval, spec=spec)


def _path(kind, name):
    version, plural, has_namespace = _KINDS[kind]
    namespace, _, name = name.rpartition("/")
    root = "apis" if "/" in version else "api"
    return f"{root}/{version}/" + f"namespaces/{namespace}/" * has_namespace + f"{plural}/{name}"
