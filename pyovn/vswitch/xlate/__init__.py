"""Translation: runs a packet through the OpenFlow tables, which yields a megaflow. Begin with `translate`."""
