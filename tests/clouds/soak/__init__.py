"""The soak test: a cloud of real daemons under constant traffic, changes and faults. `make soak` runs it."""
