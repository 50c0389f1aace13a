"""Starts servers in the lab's guests."""

from pyovn.lab import load


def serving(topology):
    lab = load(topology)
    for vm in lab.vms.values():
        vm.serve(80)
    return lab
