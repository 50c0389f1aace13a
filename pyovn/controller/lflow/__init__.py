"""From logical flows to OpenFlow flows. Begin with `logical_flows`."""
