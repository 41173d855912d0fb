apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "atoll.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  # No founder becomes ready before the others have started.
  podManagementPolicy: Parallel
  # With Parallel, a RollingUpdate stops the highest pod even while a lower one is down. updater.yaml replaces the pods instead.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "atoll.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "atoll.labels" . | nindent 8 }}
      annotations:
        {{- /* Restarts the pods when their configuration changes, but not when a pod is added or replaced. */}}
        checksum/config: {{ pick .Values "cluster" "config" "domain" | toJson | sha256sum | quote }}
        {{- /* A pod receives its role only when it is created. */}}
        {{- with (.Values.serviceAccount).annotations }}
        checksum/service-account: {{ toJson . | sha256sum | quote }}
        {{- end }}
        kubectl.kubernetes.io/default-container: node
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- with include "atoll.serviceAccount" . }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      automountServiceAccountToken: false
      {{- $pod := include "atoll.pod" . | fromYaml }}
      {{- range $name, $value := .Values.sysctls }}
        {{- $sysctl := dict "name" $name "value" (kindIs "string" $value | ternary $value (int64 $value | toString)) }}
        {{- $_ := set $pod.securityContext "sysctls" (append ($pod.securityContext.sysctls | default list) $sysctl) }}
      {{- end }}
      {{- toYaml $pod | nindent 6 }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zoneSpread }}
          labelSelector:
            matchLabels: {{- include "atoll.selector" . | nindent 14 }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "atoll.selector" . | nindent 14 }}
      initContainers:
        - name: copy-secrets
          command: [/bin/sh, /etc/atoll/copy-secrets.sh, $(POD_NAME)]
          {{- include "atoll.secretsContainer" . | nindent 10 }}
        {{- if .Values.zoneLookup }}
        - name: find-zone
          command: [/bin/sh, /etc/atoll/find-zone.sh, $(MACHINE), /run/atoll/zone]
          {{- include "atoll.scriptContainer" . | nindent 10 }}
          env:
            - name: MACHINE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            - name: ATOLL_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
          volumeMounts:
            - {name: config, mountPath: /etc/atoll, readOnly: true}
            - {name: credentials, mountPath: /run/atoll}
            - {name: service-account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
        {{- end }}
      containers:
        - name: node
          {{- if .Values.zoneLookup }}
          command: [/bin/sh, -ec, 'read -r ATOLL_ZONE </run/atoll/zone; export ATOLL_ZONE; exec atoll "$@"', sh]
          {{- end }}
          args: [node, --config, /etc/atoll/$(POD_NAME).yaml]
          {{- include "atoll.container" . | nindent 10 }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: ATOLL_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            # Without a limit, limits.memory would be the machine's memory.
            - name: ATOLL_MEMORY_BYTES
              valueFrom:
                resourceFieldRef: {resource: {{ if ((.Values.resources).limits).memory }}limits{{ else }}requests{{ end }}.memory}
            {{- range $name, $value := .Values.env }}
            {{- if has $name (list "POD_NAME" "ATOLL_ZONE" "ATOLL_MEMORY_BYTES") }}
              {{- fail (printf "env.%s is set by the chart; remove it" $name) }}
            {{- end }}
            - {name: {{ $name | quote }}, value: {{ $value | quote }}}
            {{- end }}
          ports:
            - {name: peer, containerPort: 7400, protocol: TCP}
            - {name: gossip, containerPort: 7400, protocol: UDP}
            - {name: https, containerPort: 7443, protocol: TCP}
            {{- with .Values.config.s3 }}
            - {name: s3, containerPort: {{ .port }}, protocol: TCP}
            {{- end }}
          # Allows half an hour to replay the log or to wait for the other founders.
          startupProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/atoll, readOnly: true}
            - {name: credentials, mountPath: /run/atoll, readOnly: true}
            - {name: data, mountPath: /var/lib/atoll}
        - name: follow-secrets
          command: [/bin/sh, /etc/atoll/copy-secrets.sh, $(POD_NAME), "5"]
          {{- include "atoll.secretsContainer" . | nindent 10 }}
      volumes:
        - name: config
          configMap: {name: {{ .Release.Name }}}
        - name: secret
          secret:
            secretName: {{ .Values.secretName | default .Release.Name }}
            # 0440
            defaultMode: 288
        - name: credentials
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- if .Values.zoneLookup }}
        - name: service-account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
