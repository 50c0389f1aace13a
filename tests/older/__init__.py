"""pyovn beside older releases of OVN, and the migration from them."""
