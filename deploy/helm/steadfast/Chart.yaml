apiVersion: v2
name: steadfast
description: Durable workflows on a cluster of three or five nodes. It speaks Temporal's API.
type: application
version: 0.3.0
appVersion: "0.3.0"
# Node ids come from the start ordinal and the pod index label.
kubeVersion: ">=1.28.0-0"
