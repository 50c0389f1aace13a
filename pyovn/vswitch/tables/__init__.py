"""Changes of flows, groups and meters, by controllers and by time."""
