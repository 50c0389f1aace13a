"""Tunnels: their options, their headers, and the port that a received packet belongs to."""
