apiVersion: v2
name: node
description: The pod of a demo chain node
type: library
version: 0.1.0
