{{- if and .Values.ca (or (not (contains "BEGIN CERTIFICATE" .Values.ca)) (contains "PRIVATE KEY" .Values.ca)) }}
  {{- fail "ca must hold PEM certificates and no key; use --set-file ca=authority/ca.pem" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "atoll-csi.labels" . | nindent 4 }}
data:
  ca.pem: {{ .Values.ca | default "" | quote }}
