{{- define "atoll.selector" -}}
app.kubernetes.io/name: atoll
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "atoll.labels" -}}
{{ include "atoll.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "atoll.domain" -}}
{{ .Values.domain | default (printf "%s-nodes.%s.svc.cluster.local" .Release.Name .Release.Namespace) }}
{{- end }}

{{/* The fields that all containers of a pod share. */}}
{{- define "atoll.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
env:
  - name: POD_NAME
    valueFrom:
      fieldRef: {fieldPath: metadata.name}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "atoll.secretsContainer" -}}
{{ include "atoll.container" . }}
resources:
  requests: {cpu: 10m, memory: 16Mi}
  limits: {memory: 64Mi}
volumeMounts:
  - {name: config, mountPath: /etc/atoll, readOnly: true}
  - {name: secret, mountPath: /secret, readOnly: true}
  - {name: credentials, mountPath: /run/atoll}
{{- end }}
