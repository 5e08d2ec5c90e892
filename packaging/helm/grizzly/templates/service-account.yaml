{{- if not .Values.serviceAccount.name }}
# Grizzly does not use the Kubernetes API. The account exists so that a cloud role can be attached to the pods.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "grizzly.metadata" (list . "") | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
