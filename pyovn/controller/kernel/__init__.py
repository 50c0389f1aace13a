"""The kernel's tables that the agent shares with routing daemons."""
