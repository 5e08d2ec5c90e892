{{- if .Values.networkPolicy.enabled }}
{{- $port := include "grizzly.port" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "grizzly.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "grizzly.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{protocol: TCP, port: {{ $port }}, endPort: {{ add $port 331 }}}]
      from:
        - podSelector:
            matchLabels:
              {{- include "grizzly.labels" . | nindent 14 }}
    - ports: [{protocol: TCP, port: {{ $port }}}]
      {{- with .Values.networkPolicy.clients }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
