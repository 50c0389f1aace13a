"""The OpenFlow session with the switch: `desired` has the wanted flows, and `installed` sends the differences."""
