{{/* The name of the StatefulSet and of the service. Kubernetes appends 11 characters to it for a label of 63. */}}
{{- define "grizzly.name" -}}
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

{{/* The labels of the hosts' pods, which the Job's pod must not match. */}}
{{- define "grizzly.selector" -}}
{{ include "grizzly.labels" . }}
app.kubernetes.io/component: host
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
{{ include "grizzly.name" . }}-tls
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
{{- $_ := set $tls "member_name" (include "grizzly.domain" .) -}}
{{- end -}}
{{- $settings = dict "tls" $tls -}}
{{- end -}}
{{ mergeOverwrite $settings (deepCopy .Values.settings) | toJson }}
{{- end -}}

{{/* The fields that the hosts' pods and the Job's pod have in common. */}}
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
