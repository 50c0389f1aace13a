"""What the agent maintains in the host's database, and its rows as a chassis: bridge, tunnels, patch ports, queues, conntrack zones."""
