{{- if .Values.zoneLookup }}
{{- $role := printf "atoll:%s:%s:zone" .Release.Namespace .Release.Name }}
# Only the container find-zone receives a token for the Kubernetes API.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role | quote }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "atoll.serviceAccount" . | quote }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
