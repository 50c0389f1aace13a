"""What stands between the tables and any datapath: its interface and actions, upcalls, and the revalidator. Begin with `interface`."""
