{{- if .Values.claims.secret }}
{{- range $name, $class := .Values.claims.classes }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ $name | quote }}
  labels: {{- include "atoll-csi.labels" $ | nindent 4 }}
provisioner: {{ $.Values.driverName | quote }}
reclaimPolicy: {{ $class.reclaimPolicy | default "Delete" }}
allowVolumeExpansion: true
parameters:
  {{- toYaml $class.parameters | nindent 2 }}
  {{- range list "provisioner" "controller-expand" "node-publish" }}
  csi.storage.k8s.io/{{ . }}-secret-name: {{ $.Values.claims.secret | quote }}
  csi.storage.k8s.io/{{ . }}-secret-namespace: {{ $.Release.Namespace | quote }}
  {{- end }}
{{- end }}
{{- end }}
