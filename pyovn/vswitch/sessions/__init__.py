"""OpenFlow sessions: the handlers of requests, one family in each file, and asynchronous messages.

Begin with `dispatch.py`. A session's requests are processed in order. A handler may be a generator, which pauses so
that packets are handled during a long request. Only one such request runs at a time. A handler that raises
`OpenFlowError` changes nothing, and the peer gets an error message. A barrier is answered only when the megaflows
reflect all earlier requests.
"""
