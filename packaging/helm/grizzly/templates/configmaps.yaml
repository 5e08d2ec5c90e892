apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "grizzly.metadata" (list . "-settings") | nindent 2 }}
data:
  settings.json: {{ include "grizzly.settings" . | toJson }}
  partitions: {{ int .Values.partitions | quote }}
{{- include "grizzly.each" (list . "grizzly.hostsMap") }}
{{- define "grizzly.hostsMap" }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "grizzly.metadata" (list . "-hosts") | nindent 2 }}
data:
  peers: {{ include "grizzly.peers" . | quote }}
{{- end }}
