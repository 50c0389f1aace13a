"""Actions and instructions as bytes, and their prerequisites. Begin with `registry`; Nicira's are in `nicira/`."""
