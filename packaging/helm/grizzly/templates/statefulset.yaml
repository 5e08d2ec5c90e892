{{- include "grizzly.each" (list . "grizzly.statefulSet") }}
{{- define "grizzly.statefulSet" }}
{{- $name := include "grizzly.name" . }}
{{- $release := include "grizzly.releaseName" . }}
{{- $port := include "grizzly.port" . }}
{{- $settings := include "grizzly.settings" . }}
{{- $tls := (fromJson $settings).tls | default dict }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "grizzly.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ int .Values.hosts }}
  serviceName: {{ $name }}-hosts
  # No pod of a new cluster is ready before all of them run.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "grizzly.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "grizzly.selector" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "checksum/settings" (sha256sum $settings)) (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      {{- include "grizzly.pod" . | nindent 6 }}
      serviceAccountName: {{ .Values.serviceAccount.name | default $release | quote }}
      terminationGracePeriodSeconds: {{ div (int .Values.settings.drain_ms) 1000 | add 55 | max 60 }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        {{- range .Values.topologySpreadConstraints }}
        - {{ toJson . }}
        {{- else }}
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "grizzly.selector" $ | nindent 14 }}
        {{- end }}
        {{- end }}
      containers:
        - name: grizzly
          {{- include "grizzly.container" . | nindent 10 }}
            - {name: data, mountPath: /var/lib/grizzly}
            - {name: settings, mountPath: /etc/grizzly/settings, readOnly: true}
            {{- if .Values.archive.secret }}
            - {name: archive, mountPath: /etc/grizzly/archive, readOnly: true}
            {{- end }}
          # The top of the volume belongs to root, so the data directory is below it. Commands find it there as ./data.
          workingDir: /var/lib/grizzly
          command: [grizzly-supervisor, run]
          args:
            - --data-dir
            - /var/lib/grizzly/data
            - --peers
            - $(PEERS)
            - --settings
            - /etc/grizzly/settings/settings.json
            - --token-file
            - /etc/grizzly/token/token
            {{- with .Values.restoreFrom }}
            - --restore-from
            - {{ quote . }}
            {{- end }}
          env:
            # The list is not part of this template, so that scaling restarts no pod.
            - name: PEERS
              valueFrom:
                configMapKeyRef: {name: {{ $name }}-hosts, key: peers}
            {{- if and .Suffix (dig "archive" "url" "" .Values.settings) }}
            - name: GRIZZLY_SET_ARCHIVE_URL
              value: {{ print (trimSuffix "/" .Values.settings.archive.url) "/partition" (trimPrefix "-p" .Suffix) | quote }}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.archive.secret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: endpoint, containerPort: {{ $port }}}
          # A failover ends before five probes have failed.
          readinessProbe:
            {{- if eq (toString $tls.client_certificates) "required" }}
            # The kubelet has no client certificate.
            exec:
              command:
                - sh
                - -c
                - >-
                  printf 'GET /ready?settled HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' |
                  timeout 3 openssl s_client -quiet -connect localhost:{{ $port }} -cert "$1" -key "$2" 2>&1 |
                  grep -q '^HTTP/1.1 200'
                - probe
                - {{ quote $tls.cert_file }}
                - {{ quote $tls.key_file }}
            timeoutSeconds: 10
            {{- else }}
            httpGet:
              path: /ready?settled
              port: {{ $port }}
              scheme: {{ include "grizzly.scheme" . | upper }}
            {{- end }}
            {{- if gt (int .Values.partitions) 1 }}
            # Other partitions find a replaced pod through DNS, which caches for 30 s. So a rollout must not replace all
            # pods within that time. minReadySeconds does not slow it in every version of Kubernetes.
            initialDelaySeconds: 15
            {{- end }}
            periodSeconds: 1
            failureThreshold: 5
          # The endpoint does not respond while a host waits or recovers, so this probe asks the supervisor. Only exit
          # code 3 means that it cannot be reached.
          livenessProbe:
            exec:
              command: [sh, -c, 'grizzly-supervisor status --data-dir /var/lib/grizzly/data >/dev/null; [ $? -ne 3 ]']
            periodSeconds: 10
            timeoutSeconds: 9
            failureThreshold: 6
          resources: {{ .Values.resources | default dict | toJson }}
      volumes:
        {{- include "grizzly.volumes" (list . false) | nindent 8 }}
        - name: settings
          configMap: {name: {{ $release }}-settings}
        {{- with .Values.archive.secret }}
        - name: archive
          secret:
            secretName: {{ quote . }}
            defaultMode: 288 # 0440
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size | quote }}
{{- end }}
