{{- if include "atoll-csi.claimSecrets" . | fromJsonArray }}
{{- $name := printf "%s-controller" .Release.Name }}
# Creates, expands and deletes the file systems of claims. It keeps no state.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "atoll-csi.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "atoll-csi.selector" . | nindent 6 }}
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        {{- include "atoll-csi.labels" . | nindent 8 }}
        app.kubernetes.io/component: controller
    spec:
      serviceAccountName: {{ $name }}
      # Kubernetes would define ATOLL_* variables for a Service named atoll.
      enableServiceLinks: false
      # All containers have one user, because only its owner may use the socket.
      securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . | quote }}
        {{- end }}
      {{- end }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.claims.tolerations | nindent 8 }}
      containers:
        - name: controller
          {{- include "atoll-csi.image" . | nindent 10 }}
          args:
            - csi
            - controller
            - --socket=/csi/csi.sock
            - --driver-name={{ .Values.driverName }}
            - --endpoint={{ .Values.endpoint }}
            {{- if .Values.ca }}
            - --ca-file=/etc/atoll-csi/ca.pem
            {{- end }}
          {{- include "atoll-csi.restricted" . | nindent 10 }}
          {{- include "atoll-csi.probes" (list "--socket=/csi/csi.sock") | nindent 10 }}
          resources: {{- toYaml .Values.claims.resources | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/atoll-csi, readOnly: true}
            - {name: socket, mountPath: /csi}
        {{- range $sidecar := list "provisioner" "resizer" }}
        - name: {{ $sidecar }}
          image: {{ get $.Values.claims.images $sidecar | required "set claims.images" | quote }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args:
            - --csi-address=/csi/csi.sock
            - --timeout=60s
            - --leader-election
            {{- if eq $sidecar "resizer" }}
            # A quota can change while pods use it, so the resizer need not watch them.
            - --handle-volume-inuse-error=false
            {{- end }}
          {{- include "atoll-csi.restricted" $ | nindent 10 }}
          resources: {{- toYaml $.Values.claims.resources | nindent 12 }}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ .Release.Name }}}
        - name: socket
          emptyDir: {}
{{- end }}
