apiVersion: v2
name: rollcall
description: Scales, restarts and upgrades a proof-of-stake validator set, and verifies each change from block signatures.
type: application
# make dist sets both versions, and adds the digest of the image as an annotation.
version: 0.0.0-dev
appVersion: dev
# The suffix admits the versions of managed clusters, such as 1.30.4-eks-a737599.
kubeVersion: ">=1.30.0-0"
home: https://github.com/rollcall-dev/rollcall
keywords: [cosmos, cometbft, validators, proof-of-stake]
