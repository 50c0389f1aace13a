"""What earlier releases offered, in terms of today's code. Nothing imports this package until a program uses an earlier name."""
