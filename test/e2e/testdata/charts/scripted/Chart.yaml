apiVersion: v2
name: scripted
version: 0.1.0
