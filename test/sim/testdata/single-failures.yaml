# The failures of `make test-sim TIER=single` that remain. An entry has these fields:
#
#   cases:  a regular expression for the names of the cases
#   cause:  the beginning of the cause, as the report prints it
#   reason: why the failure remains
[]
