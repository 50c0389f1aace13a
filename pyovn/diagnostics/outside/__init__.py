"""The model of the world outside the databases."""
