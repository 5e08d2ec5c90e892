{{- include "grizzly.each" (list . "grizzly.services") }}
{{- define "grizzly.services" }}
# The service for clients. Every pod forwards to the master, so no label has to follow it.
apiVersion: v1
kind: Service
metadata:
  {{- include "grizzly.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "grizzly.selector" . | nindent 4 }}
  ports:
    - {name: {{ include "grizzly.scheme" . }}, port: {{ include "grizzly.port" . }}, targetPort: endpoint}
---
# The hosts' names. The hosts must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "grizzly.metadata" (list . "-hosts") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "grizzly.selector" . | nindent 4 }}
  ports:
    - {name: {{ include "grizzly.scheme" . }}, port: {{ include "grizzly.port" . }}, targetPort: endpoint}
{{- end }}
