"""The encodings that messages and actions are made of: structures, properties, and matches as OXM or fixed fields."""
