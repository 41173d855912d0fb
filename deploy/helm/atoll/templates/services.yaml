# Gives each pod its DNS name. Founders must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "atoll.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "atoll.selector" . | nindent 4 }}
  ports:
    - {name: peer, port: 7400, protocol: TCP}
    - {name: gossip, port: 7400, protocol: UDP}
    - {name: https, port: 7443, protocol: TCP}
    {{- with .Values.config.s3 }}
    - {name: s3, port: {{ .port }}, protocol: TCP}
    {{- end }}
---
# For clients: the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  sessionAffinity: {{ .Values.service.sessionAffinity }}
  {{- with .Values.service.ipFamilies }}
  {{- if and (has "IPv6" .) (ne (include "atoll.listenHost" $) "::") }}
    {{- fail "service.ipFamilies has IPv6, but the nodes listen only on IPv4; set config.listen.host to \"::\"" }}
  {{- end }}
  ipFamilyPolicy: {{ ternary "SingleStack" "RequireDualStack" (eq (len .) 1) }}
  ipFamilies: {{ toJson . }}
  {{- end }}
  selector: {{- include "atoll.selector" . | nindent 4 }}
  ports:
    - {name: https, port: 7443, protocol: TCP}
    {{- with .Values.config.s3 }}
    - {name: s3, port: {{ .port }}, protocol: TCP}
    {{- end }}
