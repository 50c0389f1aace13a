"""Makes one network of the databases of several availability zones, such as the nodes of ovn-kubernetes.

`catalog.py` pairs the databases by their content, and tells from each zone's `outline.py` which zones a question needs.
`join.py` puts the rows of those zones into one pair of databases, on which all tools work as usual. Each zone keeps its
own copy of a transit switch, and a packet for a remote port continues in the copy that has the real port, as it does
after a tunnel. `agreement.py` compares the zones, and `drawing.py` prepares the rows for a picture.
"""
