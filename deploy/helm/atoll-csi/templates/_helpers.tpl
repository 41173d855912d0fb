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
