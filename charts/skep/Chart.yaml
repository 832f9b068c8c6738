apiVersion: v2
name: skep
description: Skep's control API, which runs clusters and studies with one pod per node
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.29.0-0"
