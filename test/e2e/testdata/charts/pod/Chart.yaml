apiVersion: v2
name: pod
version: 0.1.0
dependencies:
  - {name: node, version: 0.1.0}
