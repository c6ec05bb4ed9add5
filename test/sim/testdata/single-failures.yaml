# The failures of `make test-sim TIER=single` that remain. An entry has these fields:
#
#   cases:  a regular expression for the names of the cases
#   cause:  the beginning of the cause, as the report prints it
#   reason: why the failure remains
- cases: ^deployments/halt-height/lose-volume/
  cause: "I2 (no halt): the chain stays halted"
  reason: >-
    A volume that is deleted during its pod's restart looks like a start script that erases the data. The other pods are replaced only
    with consent, and the simulated user does not act before the height.
- cases: ^clusters/halt-height/lose-cluster/
  cause: "I2 (no halt): the chain stays halted"
  reason: >-
    One of four clusters is lost while only some validators have the halt height. The chain can spare no further validator, so the
    setting can be neither completed nor removed.
- cases: ^clusters/halt-height/lose-cluster/
  cause: "I7 (a pod may restart at any time): pod N of StatefulSet NODE would come back with chain:v1"
  reason: A cluster is lost before its node has proven the halt height, and returns after that height. The node needs a resync.
