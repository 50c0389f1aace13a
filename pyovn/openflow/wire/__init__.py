"""The building blocks for encoding messages and actions: structures, properties, and matches as OXM or fixed fields.

`layout.py` derives both the encoder and the decoder from one declaration, so they cannot disagree. `oxm.py` caches
layouts, because most matches differ only in their values. Invalid bytes raise `OpenFlowError`. A short buffer may raise
`struct.error` here, which `message_registry.decode` converts to `OpenFlowError`.
"""
