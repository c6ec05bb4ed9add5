# The samples behind the failure rates in docs/status.md. A new measurement starts above these seeds.
singleFaults:
  commit: c7384654
  commitOfLayoutClusters: 8c0e1326
histories:
  # Measurements and fixes have used the seeds up to this one. `run.sh search` refuses them.
  usedUpTo: 902000
  commit: ebe46328
  firstSeed: 900001
  lastSeed: 902000
  failed: [900142, 900239, 900285, 900450, 900508, 900742, 900745, 900834, 900919, 901012, 901448, 901510, 901773, 901802, 901897, 901917]
mutants:
  commit: 63d5666b
  seed: 2028
