"""The CNI plugin on a switch with many ports on other hosts, whose flows the first container makes the host install.

`bench/containers.py` compares the plugin with Linux's bridge.
"""

from __future__ import annotations

import json

from support.wide import features
from support.wide.shapes import Shape, insert, ip, mac
from support.wide.site import COMMAND, Group, Site

TIMES = 5


def set_up(site: Site, shape: Shape) -> None:
    site.isolate()
    features.set_up(site, shape)
    numbers = range(shape.size)
    addresses = (f"{mac(n, 6)} {ip(n + 2, 12)}" for n in numbers)
    ports = [insert("Logical_Switch_Port", f"p{n}", name=f"p{n}", addresses=own) for n, own in enumerate(addresses)]
    config = {"subnet": "12.0.0.0/16"}
    site.commit([*ports, insert("Logical_Switch", name="pods", other_config=config, ports=[f"&p{n}" for n in numbers])])


GROUP = Group("CNI", set_up, has_peer=False)


def containers(title: str, **settings: object) -> None:
    @GROUP.case(f"{TIMES} containers {title}")
    def case(site: Site, shape: Shape) -> None:
        site.write("network", [json.dumps({"cniVersion": "1.0.0", "type": "ovn-cni", "name": "pods", **settings})])
        namespaces = [site.new_namespace() for _ in range(TIMES)]
        for command in ("ADD", "DEL"):
            with site.timed(command, COMMAND, "nb", *features.DAEMONS):
                for number, namespace in enumerate(namespaces):
                    env = {
                        "CNI_COMMAND": command,
                        "CNI_CONTAINERID": f"pod{number}",
                        "CNI_IFNAME": "eth0",
                        "CNI_NETNS": namespace,
                        "CNI_ARGS": f"IgnoreUnknown=1;K8S_POD_NAME=pod{number}",
                    }
                    site.run("ovn-cni", env=env, stdin="network")


containers("beside size ports")
containers("with DNS records", domain="internal")
