"""The encodings that messages and actions are made of: structures, properties, and matches as OXM or fixed fields.

`layout.py` derives both the encoder and the decoder from one declaration, so they cannot disagree. `oxm.py` caches layouts, because most
matches differ only in their values. Invalid bytes raise `OpenFlowError`; `message_registry.decode` turns a short buffer into one too.
"""
