{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- if (($live.spec).updateStrategy).rollingUpdate }}
{{- $name := printf "%s-migration" .Release.Name }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $metadata := dict "name" $name "annotations" $hook | toJson }}
# For an upgrade from chart 0.1.0. Kubernetes gave that StatefulSet a default `rollingUpdate`, which is invalid with OnDelete,
# and which a server-side apply cannot remove.
apiVersion: batch/v1
kind: Job
metadata: {{ $metadata }}
spec:
  template:
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- include "atoll.pod" . | nindent 6 }}
      containers:
        - name: patch
          command: [/bin/sh, -c, {{ .Files.Get "files/api.sh" | quote }}, api.sh]
          args:
            - /apis/apps/v1/namespaces/{{ .Release.Namespace }}/statefulsets/{{ .Release.Name }}
            - --request
            - PATCH
            - --header
            - "Content-Type: application/merge-patch+json"
            - --data
            - '{"spec": {"updateStrategy": {"rollingUpdate": null}}}'
          {{- include "atoll.scriptContainer" . | nindent 10 }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ .Release.Name | quote }}], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
