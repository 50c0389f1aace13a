"""The language of logical flows (ovn-sb(5), Logical_Flow): parse matches and actions, evaluate them, compile them to
OpenFlow.

A match becomes OpenFlow matches in five steps, each a function from values to values:

    parser.py      text to an expression, with the names of `symbols.py`; negation is moved to the comparisons
    annotate.py    predicates are expanded and prerequisites added: `tcp.dst == 80` also needs IP and TCP
    simplify.py    `<` and `!=` become prefixes
    normalize.py   a disjunction of clauses, each with a set of values for each field
    compile.py     the product of these sets, or a conjunctive match where that is smaller

`evaluate.py` answers the same question for one packet straight from the expression, and tests compare the two. Large
networks have many matches of one form: `match_cache.py` compiles the form once, and `placeholders.py` leaves out the
members of address sets. Each action is a class in `actions/` that parses, prints and encodes itself. Tools that explain
flows read them through `uses.py`.

An invalid match or action raises `LogicalError`, whose text is the message for the user.
"""
