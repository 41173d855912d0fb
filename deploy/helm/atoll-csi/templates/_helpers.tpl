{{- define "atoll-csi.selector" -}}
app.kubernetes.io/name: atoll-csi
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "atoll-csi.labels" -}}
{{ include "atoll-csi.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "atoll-csi.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{/* The fields that the driver's pods and the mounter's share. */}}
{{- define "atoll-csi.pod" -}}
# Kubernetes would define ATOLL_* variables for a Service named atoll.
enableServiceLinks: false
securityContext: {runAsUser: 0, runAsGroup: 0}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . | quote }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
{{- end }}

{{- define "atoll-csi.mounterSocket" -}}
- name: mounter-socket
  hostPath: {path: {{ .Values.kubeletDir }}/plugins/{{ .Values.driverName }}, type: DirectoryOrCreate}
{{- end }}

{{/* Usage: include "atoll-csi.probes" (list ARGUMENT...). The probes do not depend on the Atoll cluster. */}}
{{- define "atoll-csi.probes" -}}
{{- $command := concat (list "/usr/bin/atoll" "csi" "probe") . -}}
startupProbe:
  exec: {command: {{ toJson $command }}}
  periodSeconds: 2
  timeoutSeconds: 15
  failureThreshold: 60
livenessProbe:
  exec: {command: {{ toJson $command }}}
  periodSeconds: 20
  timeoutSeconds: 15
  failureThreshold: 3
{{- end }}

{{- define "atoll-csi.restricted" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{/* The Secrets that the controller may read, as a JSON array. Without any, there is no controller. */}}
{{- define "atoll-csi.claimSecrets" -}}
{{ prepend (.Values.claims.previousSecrets | default list) .Values.claims.secret | compact | uniq | toJson }}
{{- end }}

{{/* An update replaces the mounters by itself only if each running one keeps its mounts. */}}
{{- define "atoll-csi.mounterUpdates" -}}
{{- $strategy := ternary "RollingUpdate" "OnDelete" .Values.keepMounts }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
  {{- $labels := .metadata.labels | default dict }}
  {{- if and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (eq (get $labels "app.kubernetes.io/component") "mounter") }}
    {{- if not (has "--keep-mounts" (first .spec.containers).args) }}
      {{- $strategy = "OnDelete" }}
    {{- end }}
  {{- end }}
{{- end }}
{{- .Values.mounterUpdates | default $strategy }}
{{- end }}
