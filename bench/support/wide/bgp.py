"""The routes that a gateway exchanges with a BGP speaker, through a routing table of its own network namespace."""

from __future__ import annotations

from support.wide import features
from support.wide.shapes import Shape, ip, reverted, select
from support.wide.site import Failed, Group, Site

TABLE = 10
NEIGHBOR = "172.16.255.254"
DAEMONS = ("ovn-northd", "ovn-controller", "sb")


def set_up(site: Site, shape: Shape) -> None:
    site.isolate()
    site.system("ip link add uplink up type veth peer name fabric")
    site.system("ip link set fabric up")
    site.system("ip address add 172.16.0.2/12 dev uplink")
    features.set_up(site, shape)
    routing = f"options:dynamic-routing=true options:dynamic-routing-vrf-id={TABLE}"
    site.run(f"ovn-nbctl --wait=hv set Logical_Router r {routing} options:dynamic-routing-redistribute=static,nat")


GROUP = Group("BGP", set_up)


def kernel_routes(site: Site) -> int:
    return len(site.system(f"ip -4 route show table {TABLE}").splitlines())


def learned_routes(site: Site) -> int:
    return len(site.transact("sb", [select("Learned_Route", [], "_uuid")])[0]["rows"])


def expect(found: int, wanted: int) -> None:
    if found != wanted:
        raise Failed(f"there are {found} routes instead of {wanted}")


def advertised(title: str, items: features.Items) -> None:
    @GROUP.case(title)
    def case(site: Site, shape: Shape) -> None:
        others = kernel_routes(site)
        removal = []
        for step, numbers in (("add", range(shape.size)), ("one more", range(shape.size, shape.size + 1))):
            with site.timed(step, *DAEMONS):
                operations = items(shape, numbers)
                removal += reverted(operations, site.commit(operations))
            expect(kernel_routes(site) - others, numbers.stop)
        with site.timed("remove", *DAEMONS):
            site.commit(removal)
        expect(kernel_routes(site), others)


advertised("size advertised static routes", features.rows(*features.ROUTES, features.route))
advertised("size advertised floating IPs", features.nat("dnat_and_snat"))


@GROUP.case("size learned routes")
def learned(site: Site, shape: Shape) -> None:
    routes = [f"{ip(n * 256, 40)}/24 via {NEIGHBOR} table {TABLE} proto bgp" for n in range(shape.size + 1)]
    steps = (
        ("add", "add", routes[1:], shape.size),
        ("one more", "add", routes[:1], shape.size + 1),
        ("remove", "del", routes, 0),
    )
    for step, command, some, wanted in steps:
        site.write("routes", (f"route {command} {route}" for route in some))
        with site.timed(step, *DAEMONS):
            site.system("ip -batch routes")
            site.settle()
            site.commit([])
        expect(learned_routes(site), wanted)
