"""Answers to packets that the switch sends to ovn-controller. Each service takes bytes and returns bytes, and no packet makes it raise."""
