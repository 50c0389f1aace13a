"""Guests that send frames with any offload header through a real switch, on each datapath."""
