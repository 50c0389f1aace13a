"""The interfaces of earlier releases, in terms of today's code. Nothing imports this package until a program uses an earlier name."""
