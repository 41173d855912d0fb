apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
data:
  copy-secrets.sh: | {{- .Files.Get "files/copy-secrets.sh" | trim | nindent 4 }}
  {{- $ids := list }}
  {{- range until (int .Values.replicas) }}
  {{- $id := include "atoll.nodeId" (list $ .) }}
  {{- if has $id $ids }}
    {{- fail (printf "two pods have node id %s; correct nodeIds" $id) }}
  {{- end }}
  {{- $ids = append $ids $id }}
  {{ $.Release.Name }}-{{ . }}.yaml: | {{- include "atoll.nodeConfig" (list $ .) | nindent 4 }}
  {{- end }}
