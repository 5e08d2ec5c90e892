{{- $scheme := print (include "grizzly.scheme" .) "://" }}
# The Job runs before Helm changes anything, so the ConfigMap still lists the hosts of the previous revision. If no host
# leaves, the Job needs neither the cluster nor the Secrets.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "grizzly.metadata" (list . "-shrink") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  # The Job must not remove a host after Helm has given up, which it does after five minutes by default.
  activeDeadlineSeconds: 280
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- include "grizzly.labels" . | nindent 8 }}
        app.kubernetes.io/component: shrink
    spec:
      {{- include "grizzly.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: shrink
          {{- include "grizzly.container" . | nindent 10 }}
          workingDir: /tmp
          command:
            - sh
            - -c
            - |
              {{- .Files.Get "files/shrink.sh" | trim | nindent 14 }}
          env:
            - name: PEERS
              valueFrom:
                configMapKeyRef: {name: {{ include "grizzly.name" . }}-hosts, key: peers, optional: true}
            - name: HOSTS
              value: {{ int .Values.hosts | quote }}
            - name: URLS
              value: {{ print $scheme (include "grizzly.peers" . | replace "," (print "," $scheme)) | quote }}
            - name: SETTINGS
              value: {{ pick (include "grizzly.settings" . | fromJson) "tls" | toJson | toJson }}
            - name: TOKEN_FILE
              value: /etc/grizzly/token/token
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {cpu: 500m, memory: 128Mi}
      volumes:
        {{- include "grizzly.volumes" (list . true) | nindent 8 }}
