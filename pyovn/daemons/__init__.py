"""The setup of each daemon: its machines, connections and management commands, against a `Process` that is real or simulated."""
