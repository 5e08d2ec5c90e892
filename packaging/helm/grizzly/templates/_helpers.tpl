{{/* Renders a template for each partition. The argument is a list of the context and the template's name. */}}
{{- define "grizzly.each" -}}
{{- range $k := untilStep 1 (add1 (first $).Values.partitions | int) 1 }}
---
{{ include (last $) (set (pick (first $) "Values" "Release" "Files") "Suffix" (ternary "" (print "-p" $k) (eq $k 1))) }}
{{- end -}}
{{- end -}}

{{/* The name of a partition's StatefulSet and service. Kubernetes appends 11 characters to it for a label of 63. */}}
{{- define "grizzly.name" -}}
{{- $name := print (include "grizzly.releaseName" .) (.Suffix | default "") -}}
{{- if gt (len $name) 52 -}}
{{- fail (printf "%q is longer than 52 characters: set a shorter fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* The name of partition 1, and of the objects that all partitions share. */}}
{{- define "grizzly.releaseName" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" $name) -}}
{{- fail (printf "a service cannot be named %q: set fullnameOverride to a name that begins with a letter and has no dots" $name) -}}
{{- end -}}
{{- if gt (len $name) 52 -}}
{{- printf "%s-%s" (trunc 43 $name) (sha256sum $name | trunc 8) -}}
{{- else -}}
{{- $name -}}
{{- end -}}
{{- end -}}

{{/* The labels of everything in the release. They cannot change, because selectors and volume claims use them. */}}
{{- define "grizzly.labels" -}}
app.kubernetes.io/name: grizzly
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* The labels of one partition's pods, which the Jobs' pods must not match. */}}
{{- define "grizzly.selector" -}}
{{ include "grizzly.labels" . }}
app.kubernetes.io/component: host{{ .Suffix | default "" }}
{{- end -}}

{{/* The metadata of an object. The argument is a list of the context and the suffix of the object's name. */}}
{{- define "grizzly.metadata" -}}
name: {{ print (include "grizzly.name" (first .)) (last .) | quote }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "grizzly.labels" (first .) | nindent 2 }}
{{- end -}}

{{- define "grizzly.port" -}}
{{ .Values.settings.http_port | default 8080 | int }}
{{- end -}}

{{/* The domain of the hosts' names. The pods' DNS search path completes it, whatever the cluster's domain is. */}}
{{- define "grizzly.domain" -}}
{{ include "grizzly.name" . }}-hosts.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* The list for --peers. */}}
{{- define "grizzly.peers" -}}
{{- range $i := until (int .Values.hosts) -}}
{{ if $i }},{{ end }}{{ include "grizzly.name" $ }}-{{ $i }}.{{ include "grizzly.domain" $ }}:{{ include "grizzly.port" $ }}
{{- end -}}
{{- end -}}

{{/* The Secret with the certificate; empty without TLS. */}}
{{- define "grizzly.tlsSecret" -}}
{{- if .Values.tls.secret -}}
{{ .Values.tls.secret }}
{{- else if .Values.tls.issuer -}}
{{ include "grizzly.releaseName" . }}-tls
{{- else if not .Values.insecure -}}
{{ fail "set tls.secret or tls.issuer, or insecure=true to run without TLS on a trusted network" }}
{{- end -}}
{{- end -}}

{{- define "grizzly.scheme" -}}
{{ if include "grizzly.tlsSecret" . }}https{{ else }}http{{ end }}
{{- end -}}

{{/* The file for --settings. The user's settings override those of the chart. */}}
{{- define "grizzly.settings" -}}
{{- $settings := dict "insecure" true -}}
{{- if include "grizzly.tlsSecret" . -}}
{{- $tls := dict "cert_file" "/etc/grizzly/tls/tls.crt" "key_file" "/etc/grizzly/tls/tls.key" "ca_file" "/etc/grizzly/tls/ca.crt" -}}
{{- if .Values.tls.issuer -}}
{{- $_ := set $tls "member_name" (include "grizzly.domain" (omit . "Suffix")) -}}
{{- if .Release.IsUpgrade -}}
{{- /* Pods of 0.8.0 reload this file until they are replaced. Without the setting, they would accept wildcards. */ -}}
{{- $_ := set $tls "member_name_exact" true -}}
{{- end -}}
{{- end -}}
{{- $settings = dict "tls" $tls -}}
{{- end -}}
{{- $_ := mergeOverwrite $settings (deepCopy .Values.settings) -}}
{{- if gt (int .Values.partitions) 1 -}}
{{- $pods := printf "%[1]s-*.%[1]s-*hosts.%s.svc:%s" (include "grizzly.releaseName" .) .Release.Namespace (include "grizzly.port" .) -}}
{{- $_ := mergeOverwrite $settings (dict "remote" (dict "allow" (append (dig "remote" "allow" list $settings) $pods))) -}}
{{- end -}}
{{ toJson $settings }}
{{- end -}}

{{/* The fields that the hosts' pods and the Jobs' pods have in common. */}}
{{- define "grizzly.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The fields that their containers have in common. The container adds its own volumeMounts to the list at the end. */}}
{{- define "grizzly.container" -}}
image: {{ .Values.image | quote }}
{{- with .Values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
volumeMounts:
  - {name: tmp, mountPath: /tmp}
  - {name: token, mountPath: /etc/grizzly/token, readOnly: true}
  {{- if include "grizzly.tlsSecret" . }}
  - {name: tls, mountPath: /etc/grizzly/tls, readOnly: true}
  {{- end }}
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end -}}

{{/* The volumes for those mounts. The argument is a list of the context and whether the Secrets may be missing. */}}
{{- define "grizzly.volumes" -}}
{{- $optional := last . -}}
{{- with first . -}}
- name: tmp
  emptyDir: {}
- name: token
  secret:
    secretName: {{ required "set token.secret to a Secret whose key \"token\" holds the first token" .Values.token.secret | quote }}
    items: [{key: token, path: token}]
    defaultMode: 288 # 0440
    optional: {{ $optional }}
{{- with include "grizzly.tlsSecret" . }}
- name: tls
  secret:
    secretName: {{ quote . }}
    defaultMode: 288 # 0440
    optional: {{ $optional }}
{{- end }}
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end -}}
{{- end -}}

{{/* A hook that runs a script of files/ with the shell. The argument has context, name, hook, weight, script and env. */}}
{{- define "grizzly.job" -}}
{{- with .context -}}
{{- $scheme := print (include "grizzly.scheme" .) "://" -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "grizzly.metadata" (list . (print "-" $.name)) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $.hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: {{ $.weight | default 0 | quote }}
spec:
  backoffLimit: 2
  # The Job must not go on after Helm has given up, which it does after five minutes by default.
  activeDeadlineSeconds: 280
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- $labels := set (include "grizzly.labels" . | fromYaml) "app.kubernetes.io/component" $.name }}
        {{- mergeOverwrite (dict) (.Values.podLabels | default dict) (.Values.jobPodLabels | default dict) $labels | toYaml | nindent 8 }}
      {{- with mergeOverwrite (dict) (.Values.podAnnotations | default dict) (.Values.jobPodAnnotations | default dict) }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "grizzly.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: {{ $.name }}
          {{- include "grizzly.container" . | nindent 10 }}
          workingDir: /tmp
          command:
            - sh
            - -c
            - |
              {{- .Files.Get $.script | trim | nindent 14 }}
          env:
            {{- range $.env }}
            - {{ toJson . }}
            {{- end }}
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
{{- end -}}
{{- end -}}
