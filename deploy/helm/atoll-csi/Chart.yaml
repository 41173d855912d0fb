apiVersion: v2
name: atoll-csi
description: The CSI driver that mounts Atoll's volumes and network file systems in pods
type: application
version: 0.4.0
appVersion: "0.2.0"
kubeVersion: ">=1.27.0-0"
