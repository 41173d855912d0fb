{{- $name := printf "%s-updater" .Release.Name }}
{{- /* The Services and the disruption budget must not select this pod. */}}
{{- $selector := dict "app.kubernetes.io/name" "atoll-updater" "app.kubernetes.io/instance" .Release.Name }}
{{- $pods := list }}
{{- range until (int .Values.replicas) }}
  {{- $pods = append $pods (printf "%s-%d" $.Release.Name .) }}
{{- end }}
# Replaces outdated pods by eviction, so that an upgrade obeys the disruption budget.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
spec:
  strategy: {type: Recreate}
  progressDeadlineSeconds: 86400
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- toYaml $selector | nindent 8 }}
      annotations:
        {{- /* Each upgrade starts a new updater, which becomes ready when it has finished. `helm upgrade --wait` relies on that. */}}
        checksum/release: {{ list .Values .Chart.Version | toJson | sha256sum | quote }}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "atoll.pod" . | nindent 6 }}
      containers:
        - name: updater
          args:
            - kubernetes
            - update-pods
            - {{ .Release.Namespace | quote }}
            - {{ .Release.Name | quote }}
            - --domain={{ include "atoll.domain" . }}
            - --ca-file=/secret/ca.pem
            - --token-file=/secret/admin-token
            - --marker=/tmp/updated
          {{- include "atoll.container" . | nindent 10 }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
          startupProbe:
            exec: {command: [test, -e, /tmp/updated]}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 17280
          volumeMounts:
            - {name: secret, mountPath: /secret, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: secret
          secret:
            secretName: {{ .Values.secretName | default .Release.Name }}
            items: [{key: ca.pem, path: ca.pem}, {key: admin-token, path: admin-token}]
            # 0440
            defaultMode: 288
        - name: tmp
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ .Release.Name | quote }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [get]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
