# The samples behind the failure rates in docs/status.md. A new measurement starts above these seeds.
singleFaults:
  commit: c7384654
  commitOfLayoutClusters: 8c0e1326
histories:
  # Measurements and fixes have used the seeds up to this one. `run.sh search` refuses them.
  usedUpTo: 2027131999
  commit: a2844f68
  firstSeed: 2027130000
  lastSeed: 2027131999
  # measured-failures.yaml has the seeds that failed.
