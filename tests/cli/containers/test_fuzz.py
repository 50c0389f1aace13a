"""Fuzz the plugin with seeded mutations of a runtime's request. `PYOVN_SEEDS` sets the number of seeds."""

import json
import os
from copy import deepcopy
from io import StringIO
from random import Random

import pytest

from pyovn.cli.containers import plugin
from pyovn.cli.containers.errors import MAX_MESSAGE_LENGTH, CniError
from pyovn.cli.containers.request import MAX_BYTES, Request, decode
from tests.cli.containers.hosts import cni, remains

pytestmark = pytest.mark.long

SEEDS = range(int(os.environ.get("PYOVN_SEEDS", "1")))
ENV = {
    "CNI_CONTAINERID": "a",
    "CNI_IFNAME": "eth0",
    "CNI_NETNS": "/run/netns/a",
    "CNI_ARGS": "K8S_POD_NAME=web;IP=10.5.0.7",
}
CONFIG = {
    "cniVersion": "1.1.0",
    "name": "net0",
    "type": "ovn-cni",
    "switch": "net0",
    "mtu": 1400,
    "timeout": 5,
    "caCert": "ca.pem",
    "hostGateway": False,
    "domain": "internal",
    "routes": [{"dst": "10.0.0.0/8", "gw": "10.5.0.1"}],
    "dns": {"search": ["a"]},
    "args": {"cni": {"ips": ["fd05::7"]}},
    "runtimeConfig": {"mac": "02:00:00:00:00:07", "aliases": {"net0": ["www"]}},
    "cni.dev/valid-attachments": [{"containerID": "a", "ifname": "eth0"}],
    "prevResult": {
        "interfaces": [{"name": "eth0", "sandbox": "/run/netns/a"}],
        "routes": [{"dst": "::/0", "gw": "fd05::1"}],
        "ips": [{"address": "10.5.0.2/24", "interface": 0, "gateway": "10.5.0.1"}],
    },
}
TEXTS = [
    "",
    "\n",
    "a\nb",
    "\udcff",
    "é",
    "x" * 5000,
    ".",
    "-",
    "=;=",
    "::",
    "::ffff:10.5.0.9",
    "fd05::1%1",
    "10.5.0.1/33",
    "IP=,",
    "MAC=0",
]
VALUES = [
    *TEXTS,
    "\0",
    "\ud800",
    None,
    True,
    0,
    -1,
    2**70,
    1.5,
    float("nan"),
    float("inf"),
    [],
    {},
    [[]],
    [None],
    [{}],
    {"": {}},
]
PARTS = ("network", "attachment", "namespace", "northbound", "timeout_s", "previous", "valid_attachments", "wishes")


def places(value):
    """Yield (container, key) for every element of the nested lists and objects in a value."""
    for key in range(len(value)) if isinstance(value, list) else value if isinstance(value, dict) else ():
        yield value, key
        yield from places(value[key])


def mutated(random):
    """A randomly mutated request: its environment and the bytes of its configuration."""
    env = dict(ENV)
    config = deepcopy(CONFIG)
    for _ in range(random.randint(1, 2)):
        container, key = random.choice(list(places(config)))
        container[key] = deepcopy(random.choice(VALUES))
    if random.random() < 0.2:
        env[random.choice(list(env))] = random.choice(TEXTS)
    data = json.dumps(config).encode()
    if random.random() < 0.2:
        at = random.randrange(len(data))
        data = (
            data[:at]
            + random.choice([random.randbytes(2), b"[" * 5000, b"9" * 5000, b""])
            + data[at + random.randrange(9) :]
        )
    return env, data


def is_one_short_line(text):
    return text.isprintable() and 0 < len(text) < 2 * MAX_MESSAGE_LENGTH


@pytest.mark.parametrize("seed", SEEDS)
def test_each_field_of_a_fuzzed_request_is_parsed_or_refused_with_a_one_line_error(seed):
    random = Random(seed)
    refusals = []
    for _ in range(500):
        env, data = mutated(random)
        for part in PARTS:
            try:
                getattr(Request(env, decode(data)), part)
            except CniError as error:
                refusals.append(str(error))
    assert 0 < len(refusals) < 500 * len(PARTS) and all(map(is_one_short_line, refusals))


@pytest.mark.parametrize("seed", SEEDS)
def test_fuzzed_commands_answer_in_json_and_change_nothing_when_they_fail(host, seed):
    random = Random(seed)
    statuses = set()
    for _ in range(60):
        env, data = mutated(random)
        command = random.choice(["ADD", "ADD", *plugin.COMMANDS, "VERSION"])
        out = StringIO()
        if command == "CHECK":
            cni(host, "ADD")
        before = remains(host)
        status = plugin.run({**env, "CNI_COMMAND": command}, data, host, out)
        answer = json.loads(out.getvalue().encode() or "{}", parse_constant=pytest.fail)
        assert not status or (is_one_short_line(answer["msg"]) and remains(host) == before), (command, env, data)
        statuses.add(status)
        cni(host, "DEL")
    assert statuses == {0, 1}


@pytest.mark.parametrize(
    ("data", "words"),
    [
        (b"{}".ljust(MAX_BYTES + 1), "longer than 1048576 bytes"),
        (b'{"dns":' * 33 + b"0" + b"}" * 33, "deeper than 32"),
        (b'{"dns": {"a": 1e999}}', "not finite"),
        (b'{"\\ud800": 1}', "Unicode"),
    ],
    ids=["size", "depth", "number", "string"],
)
def test_cni_configuration_beyond_the_size_depth_or_number_limits_is_refused(data, words):
    with pytest.raises(CniError, match=words):
        decode(data)


def test_a_configuration_at_the_size_and_depth_limits_is_accepted():
    assert decode((b'{"dns":' * 32 + b"0" + b"}" * 32).ljust(MAX_BYTES))
