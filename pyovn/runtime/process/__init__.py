"""What a daemon does to its own process: fork, pid file, user and capabilities, systemd, the garbage collector."""
