"""The datapath, which forwards packets by megaflows."""
