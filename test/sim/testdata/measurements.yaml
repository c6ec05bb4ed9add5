# The samples behind the failure rates in docs/status.md. A new measurement starts above these seeds.
singleFaults:
  commit: c7384654
  commitOfLayoutClusters: 8c0e1326
histories:
  # Measurements and fixes have used the seeds up to this one. `run.sh search` refuses them.
  usedUpTo: 2027012399
  commit: 0060bcf1
  firstSeed: 2027010400
  lastSeed: 2027012399
  failed: [2027010495, 2027010721, 2027010826, 2027010944, 2027011064, 2027011089, 2027011282, 2027011387, 2027011490,
    2027011631, 2027011651, 2027011667, 2027011685, 2027011765, 2027011827, 2027011957, 2027012030, 2027012034]
mutants:
  commit: 63d5666b
  seed: 2028
