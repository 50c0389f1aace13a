"""The kernel's programs with maps of their own, without devices: test runs seem to come in at the loopback device."""

import os
from itertools import count

from pyovn.runtime.linux import bpf
from pyovn.runtime.switch.ebpf_maps import FLOWS, PORTS, RECORDS, USAGE, descriptors, keys_of, open_maps
from pyovn.vswitch.fastpath.entries import USAGE_WORDS, Exit, encode_entry, encode_key, make_template, read_numbers
from pyovn.vswitch.fastpath.headers import CONTINUING
from pyovn.vswitch.fastpath.program import build, build_arrival

LOOPBACK, REDIRECTED, NEXT = 1, 7, 0xFFFFFFFF
ROOM = 256


class Kernel:
    def __init__(self):
        self.maps = open_maps({}, ROOM)
        self.flows, self.ports, self.records = self.maps[FLOWS], self.maps[PORTS], self.maps[RECORDS]
        self.program = bpf.load_program(build(descriptors(self.maps), 99), "ports")
        self.arrivals = bpf.load_program(build_arrival(descriptors(self.maps)), "flows")
        self._usage, self._numbers = self.maps[USAGE].memory().cast("Q"), count(1)

    def clear(self):
        for table in (self.flows, self.ports, self.records):
            table.remove_many(keys_of(table))

    def close(self):
        for descriptor in (self.program, self.arrivals, *descriptors(self.maps)):
            os.close(descriptor)

    def put(self, before, after, longest=0, *, tunnel=None, arrival=None, ends=b""):
        template = make_template(LOOPBACK, before, after, Exit(LOOPBACK if tunnel else 5, longest, tunnel=tunnel), arrival)
        ends, number = ends or before.addresses + before.ports, next(self._numbers)
        key, self._usage[number * USAGE_WORDS] = encode_key(template, ends), 0
        self.flows.put(key, encode_entry(template, ends, number, CONTINUING, ()))
        return key

    def carried(self, key):
        return self._usage[read_numbers(self.flows.get(key))[0] * USAGE_WORDS]
