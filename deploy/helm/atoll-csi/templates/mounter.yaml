# Starts and supervises the mount processes.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-mounter
  labels: {{- include "atoll-csi.labels" . | nindent 4 }}
spec:
  updateStrategy: {type: {{ include "atoll-csi.mounterUpdates" . }}}
  minReadySeconds: 5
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
      {{- if .Values.keepMounts }}
      # The network of a pod ends with it.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      # Unless it keeps them, the mounter commits every mount on SIGTERM.
      terminationGracePeriodSeconds: 90
      containers:
        - name: mounter
          {{- include "atoll-csi.image" . | nindent 10 }}
          args:
            - csi
            - mounter
            - --socket=/run/atoll-csi/mounter.sock
            - --state-dir=/var/lib/atoll-csi
            {{- if .Values.keepMounts }}
            - --keep-mounts
            - --cgroups=/run/cgroups
            {{- end }}
            {{- if .Values.cache.enabled }}
            - --cache-dir=/var/cache/atoll
            - --cache-size={{ .Values.cache.size }}
            {{- end }}
          env:
            # Mounts inherit it, and prefer to read from nodes in that zone. Kubernetes copies the machine's label to the pod from 1.35 on.
            - name: ATOLL_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
          # For /dev/fuse and Bidirectional.
          securityContext: {privileged: true}
          {{- include "atoll-csi.probes" (list "--mounter" "--socket=/run/atoll-csi/mounter.sock") | nindent 10 }}
          resources: {{- toYaml .Values.mounter.resources | nindent 12 }}
          volumeMounts:
            - {name: mounter-socket, mountPath: /run/atoll-csi}
            - {name: pods, mountPath: {{ .Values.kubeletDir }}/pods, mountPropagation: Bidirectional}
            - {name: state, mountPath: /var/lib/atoll-csi}
            {{- if .Values.keepMounts }}
            - {name: cgroups, mountPath: /run/cgroups}
            {{- end }}
            {{- if .Values.cache.enabled }}
            - {name: cache, mountPath: /var/cache/atoll}
            {{- end }}
      volumes:
        {{- include "atoll-csi.mounterSocket" . | nindent 8 }}
        - name: pods
          hostPath: {path: {{ .Values.kubeletDir }}/pods, type: Directory}
        {{- if .Values.keepMounts }}
        - name: cgroups
          hostPath: {path: /sys/fs/cgroup, type: Directory}
        {{- end }}
        - name: state
          hostPath: {path: {{ .Values.stateDir }}/{{ .Values.driverName }}, type: DirectoryOrCreate}
        {{- if .Values.cache.enabled }}
        - name: cache
          hostPath: {path: {{ .Values.cache.dir }}/{{ .Values.driverName }}, type: DirectoryOrCreate}
        {{- end }}
