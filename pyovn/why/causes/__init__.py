"""Why a packet does not arrive: from its trace to the row that decides, and the command that would change it.

`ordered.py` lists the causes in the order in which a packet meets them. `dropped.py` goes from the stage that dropped it to the module that
knows that stage's rows. The others have the causes of one topic each.
"""
