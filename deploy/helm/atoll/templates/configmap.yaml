apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
data:
  {{- (.Files.Glob "files/*.sh").AsConfig | nindent 2 }}
  {{- $ids := list }}
  {{- range until (int .Values.replicas) }}
  {{- $id := include "atoll.nodeId" (list $ .) }}
  {{- if has $id $ids }}
    {{- fail (printf "two pods have node id %s; correct nodeIds" $id) }}
  {{- end }}
  {{- $ids = append $ids $id }}
  {{ $.Release.Name }}-{{ . }}.yaml: | {{- include "atoll.nodeConfig" (list $ .) | nindent 4 }}
  {{- end }}
