"""Writes the databases of a cluster with 250 nodes to a directory: `python -m tests.diagnostics.zones.large DIRECTORY`.

Each node has 30 pods, 1,000 services, and address sets with the pods of 100 namespaces. Only three nodes are compiled.
The others are copies of the third with their own names, addresses and UUIDs, and their southbound files, which no
question may read, are hard links.

With `--small`, each node has only 11 pods. All nodes are then compiled, which takes minutes, so that `pyovn problems`
can read every file.
"""

import argparse
import re
from pathlib import Path

import msgspec

from pyovn.ovsdb.storage.log import encode
from tests.diagnostics.zones.nodes import node_files, write

NODES = range(1, 251)
PODS = range(10, 39)
SMALL_PODS = PODS[:10]
SERVICES = range(1000)
NAMESPACES = range(100)


def _pod_commands(me, pods):
    for pod in pods:
        name = f"shop_pod{me}-{pod}"
        address = f"'0a:58:0a:f4:{me:02x}:{pod:02x} 10.244.{me}.{pod}'"
        yield f"lsp-add n{me} {name} -- lsp-set-addresses {name} {address} -- lsp-set-port-security {name} {address}"
        yield f"set Logical_Switch_Port {name} external_ids:namespace=shop external_ids:pod=true"


def _commands(me):
    yield from _pod_commands(me, PODS)
    for number in SERVICES:
        backends = ",".join(f"10.244.{(number + step) % 250 + 1}.10:80" for step in range(3))
        name = f"Service_shop/web{number}_TCP_cluster"
        yield f"lb-add {name} 10.96.{number // 250}.{number % 250 + 1}:80 {backends} -- ls-lb-add n{me} {name}"
    pods = [f"10.244.{node}.{pod}" for node in NODES for pod in PODS]
    for number in NAMESPACES:
        yield f"create Address_Set name=namespace{number} addresses={','.join(pods[number :: len(NAMESPACES)])}"
        yield f"acl-add n{me} to-lport 1001 'ip4.src == $namespace{number} && tcp.dst == {8000 + number}' allow-related"
    yield f"acl-add n{me} to-lport 1000 'tcp.dst == 22' drop"


def _renumbered(data, me):
    text = re.sub(rb"(n|shop_pod|10\.244\.)3\b", rb"\g<1>%d" % me, data).replace(b'000000000003"', b'%012x"' % me)
    return b"".join(encode(msgspec.Raw(line)) for line in text.splitlines() if line.startswith(b"{"))


def write_small(directory):
    for me in NODES:
        write(directory, me, node_files(me, NODES, _pod_commands(me, SMALL_PODS)))


def write_large(directory):
    for me in NODES[:3]:
        write(directory, me, files := node_files(me, NODES, _commands(me)))
    for me in NODES[3:]:
        write(directory, me, [_renumbered(files[0], me)])
        (directory / f"ovnkube-node-x{me}_sbdb").hardlink_to(directory / "ovnkube-node-x3_sbdb")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path)
    parser.add_argument("--small", action="store_true")
    options = parser.parse_args()
    if options.small:
        write_small(options.directory)
    else:
        write_large(options.directory)


if __name__ == "__main__":
    main()
