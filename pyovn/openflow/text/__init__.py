"""The syntax of `ovs-ofctl`: flows, groups, meters and messages, printed and parsed."""
