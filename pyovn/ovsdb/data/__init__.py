"""Schemas and values (RFC 7047 3.2 and 5.1): their checks, their JSON and their text. Begin with `schema` and `value`."""
