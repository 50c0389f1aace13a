"""The tunnel keys that VXLAN can carry. Its 24-bit VNI holds both the datapath key and the output port's key."""

MAX_VXLAN_DATAPATH_KEY = (1 << 12) - 1
MAX_VXLAN_PORT_KEY = (1 << 11) - 1
"""The highest key that ovn-northd gives to a port. The higher half of the range is for multicast groups."""
VXLAN_FLOOD_KEY = MAX_VXLAN_PORT_KEY + 1
"""The key of the flood group. A port with this key still gets its packets, and one with a higher key does not."""
