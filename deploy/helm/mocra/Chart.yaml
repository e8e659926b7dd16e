# Runs a node, a Raft cluster or Kafka workers on Kubernetes. See docs/guides/containers.md.
apiVersion: v2
name: mocra
description: A mocra crawl engine node
type: application
version: 0.1.0
appVersion: 0.1.0
