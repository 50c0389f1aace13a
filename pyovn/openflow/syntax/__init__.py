"""The text syntax of actions, one group of related actions in each module.

Each module declares the printer and the parser of an action together (see `text/action_text.py`), so that printed
actions parse back to equal values. Invalid text raises a ValueError that names the invalid part.
"""
