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
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "atoll.scriptContainer" -}}
{{ include "atoll.container" . }}
resources:
  requests: {cpu: 10m, memory: 16Mi}
  limits: {memory: 64Mi}
{{- end }}

{{- define "atoll.secretsContainer" -}}
{{ include "atoll.scriptContainer" . }}
env:
  - name: POD_NAME
    valueFrom:
      fieldRef: {fieldPath: metadata.name}
volumeMounts:
  - {name: config, mountPath: /etc/atoll, readOnly: true}
  - {name: secret, mountPath: /secret, readOnly: true}
  - {name: credentials, mountPath: /run/atoll}
{{- end }}

{{/* The fields that the nodes' pods and the updater's share. */}}
{{- define "atoll.pod" -}}
# Kubernetes would define ATOLL_* variables for a Service named atoll.
enableServiceLinks: false
terminationGracePeriodSeconds: 30
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
{{- end }}

{{/* The ServiceAccount of the nodes' pods. Empty if they use the namespace's default one. */}}
{{- define "atoll.serviceAccount" -}}
{{- if (.Values.serviceAccount).name }}
  {{- .Values.serviceAccount.name }}
{{- else if or .Values.zoneLookup (.Values.serviceAccount).annotations }}
  {{- .Release.Name }}-nodes
{{- end }}
{{- end }}
