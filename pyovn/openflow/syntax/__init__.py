"""The text syntax of actions, one family in each module.

Each declares the printer and the parser of an action together (`text/action_text.py`), so that printed actions parse back to equal values.
Invalid text raises ValueError, which names the wrong part.
"""
