# The failures of `make test-sim TIER=single` that remain. An entry has these fields:
#
#   cases:  a regular expression for the names of the cases
#   cause:  the beginning of the cause, as the report prints it
#   reason: why the failure remains
- cases: /reinstate/corrupt/2/
  cause: "I10 (no dead end): the user has followed the advice, and the network is stalled again: NODE failed to start"
  reason: A known fault of Rollcall. The advice for a joining node with damaged data does not name resync.
