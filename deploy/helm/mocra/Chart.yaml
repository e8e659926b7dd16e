# Runs a node, a Raft cluster or the workers of a broker on Kubernetes. See docs/guides/containers.md.
apiVersion: v2
name: mocra
description: A mocra crawl engine node
type: application
version: 0.9.0
appVersion: 0.9.0
