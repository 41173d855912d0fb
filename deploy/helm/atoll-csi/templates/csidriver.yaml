apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: {{ .Values.driverName | quote }}
  labels: {{- include "atoll-csi.labels" . | nindent 4 }}
spec:
  attachRequired: false
  podInfoOnMount: true
  # The kubelet repeats NodePublishVolume about once a minute, with the Secret's current token.
  requiresRepublish: true
  # The kubelet passes fsGroup to the driver, and changes no file.
  fsGroupPolicy: File
  volumeLifecycleModes: [Persistent, Ephemeral]
