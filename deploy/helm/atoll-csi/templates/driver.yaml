{{- $socket := printf "%s/plugins_registry/%s.sock" .Values.kubeletDir .Values.driverName }}
{{- if gt (len $socket) 107 }}
  {{- fail (printf "the socket path %s is longer than 107 bytes; shorten driverName" $socket) }}
{{- end }}
# Answers the kubelet. It holds no mount and no state, so it can restart at any time.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-driver
  labels: {{- include "atoll-csi.labels" . | nindent 4 }}
spec:
  updateStrategy: {type: RollingUpdate}
  # A driver that exits at its start halts the update at the first machine.
  minReadySeconds: 5
  selector:
    matchLabels:
      {{- include "atoll-csi.selector" . | nindent 6 }}
      app.kubernetes.io/component: driver
  template:
    metadata:
      labels:
        {{- include "atoll-csi.labels" . | nindent 8 }}
        app.kubernetes.io/component: driver
      annotations:
        checksum/ca: {{ .Values.ca | toJson | sha256sum | quote }}
        {{- with .Values.driver.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "atoll-csi.pod" . | nindent 6 }}
      {{- if .Values.events }}
      serviceAccountName: {{ .Release.Name }}
      {{- else }}
      automountServiceAccountToken: false
      {{- end }}
      containers:
        - name: driver
          {{- include "atoll-csi.image" . | nindent 10 }}
          args:
            - csi
            - --socket=/registry/{{ base $socket }}
            - --kubelet-socket={{ $socket }}
            - --mounter-socket=/run/atoll-csi/mounter.sock
            - --node-id=$(MACHINE)
            - --driver-name={{ .Values.driverName }}
            - --endpoint={{ .Values.endpoint }}
            {{- if .Values.ca }}
            - --ca-file=/etc/atoll-csi/ca.pem
            {{- end }}
            {{- if .Values.events }}
            - --events
            {{- end }}
          env:
            - name: MACHINE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          {{- include "atoll-csi.restricted" . | nindent 10 }}
          {{- include "atoll-csi.probes" (list (printf "--socket=/registry/%s" (base $socket))) | nindent 10 }}
          resources: {{- toYaml .Values.driver.resources | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/atoll-csi, readOnly: true}
            - {name: mounter-socket, mountPath: /run/atoll-csi}
            - {name: registry, mountPath: /registry}
      volumes:
        {{- include "atoll-csi.mounterSocket" . | nindent 8 }}
        - name: config
          configMap: {name: {{ .Release.Name }}}
        - name: registry
          hostPath: {path: {{ dir $socket }}, type: Directory}
