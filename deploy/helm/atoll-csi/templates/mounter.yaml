# Runs the mount processes. Replacing its pod interrupts the machine's mounts, so an upgrade leaves that to the operator.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-mounter
  labels: {{- include "atoll-csi.labels" . | nindent 4 }}
spec:
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels:
      {{- include "atoll-csi.selector" . | nindent 6 }}
      app.kubernetes.io/component: mounter
  template:
    metadata:
      labels:
        {{- include "atoll-csi.labels" . | nindent 8 }}
        app.kubernetes.io/component: mounter
      annotations: {{- toYaml .Values.mounter.podAnnotations | nindent 8 }}
    spec:
      {{- include "atoll-csi.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      # FUSE reports a caller's process id only if the mount's PID namespace contains the caller.
      hostPID: true
      # On SIGTERM the mounter commits every mount.
      terminationGracePeriodSeconds: 90
      containers:
        - name: mounter
          {{- include "atoll-csi.image" . | nindent 10 }}
          args:
            - csi
            - mounter
            - --socket=/run/atoll-csi/mounter.sock
            - --state-dir=/var/lib/atoll-csi
            {{- if .Values.cache.enabled }}
            - --cache-dir=/var/cache/atoll
            - --cache-size={{ .Values.cache.size }}
            {{- end }}
          # For /dev/fuse and Bidirectional.
          securityContext: {privileged: true}
          resources: {{- toYaml .Values.mounter.resources | nindent 12 }}
          volumeMounts:
            - {name: mounter-socket, mountPath: /run/atoll-csi}
            - {name: pods, mountPath: {{ .Values.kubeletDir }}/pods, mountPropagation: Bidirectional}
            - {name: state, mountPath: /var/lib/atoll-csi}
            {{- if .Values.cache.enabled }}
            - {name: cache, mountPath: /var/cache/atoll}
            {{- end }}
      volumes:
        {{- include "atoll-csi.mounterSocket" . | nindent 8 }}
        - name: pods
          hostPath: {path: {{ .Values.kubeletDir }}/pods, type: Directory}
        - name: state
          hostPath: {path: {{ .Values.stateDir }}/{{ .Values.driverName }}, type: DirectoryOrCreate}
        {{- if .Values.cache.enabled }}
        - name: cache
          hostPath: {path: {{ .Values.cache.dir }}/{{ .Values.driverName }}, type: DirectoryOrCreate}
        {{- end }}
