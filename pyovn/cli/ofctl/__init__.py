"""ovs-ofctl: shows and changes the flows of an OpenFlow switch (ovs-ofctl(8))."""
