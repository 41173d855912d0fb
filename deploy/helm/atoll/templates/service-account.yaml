{{- $account := .Values.serviceAccount | default dict }}
{{- if and $account.name $account.annotations }}
  {{- fail "serviceAccount.name is an existing account, which the chart cannot annotate; remove it or serviceAccount.annotations" }}
{{- end }}
{{- if and (include "atoll.serviceAccount" .) (not $account.name) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "atoll.serviceAccount" . }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
  {{- with $account.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
