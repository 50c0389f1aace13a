"""Labs of real daemons in namespaces, and a simulated lab's ways to the outside."""
