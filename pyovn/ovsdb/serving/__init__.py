"""The server: sessions, requests, monitors, rights and relays. Begin with `server`."""
