"""What a switch has: bridges, ports, flow tables, groups, meters and learned addresses."""
