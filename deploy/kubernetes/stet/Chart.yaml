apiVersion: v2
name: stet
description: Durable execution server; one node, or a cluster that survives the loss of nodes.
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.26.0-0"
