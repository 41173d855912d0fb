apiVersion: v2
name: atoll
description: The nodes of one region of an Atoll storage cluster
type: application
version: 0.5.0
appVersion: "0.2.0"
kubeVersion: ">=1.27.0-0"
