{{- include "grizzly.each" (list . "grizzly.podMonitor") }}
{{- define "grizzly.podMonitor" }}
{{- if .Values.podMonitor.enabled }}
{{- $name := include "grizzly.name" . }}
{{- $secret := .Values.podMonitor.tokenSecret }}
{{- if or (not $secret) (eq $secret .Values.token.secret) }}
{{- fail "podMonitor.tokenSecret must name a Secret of its own, for a token with the role monitor; you can create it after the installation" }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "grizzly.metadata" (list . "") | nindent 2 }}
    {{- range $key, $value := omit (.Values.podMonitor.labels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" }}
    {{ quote $key }}: {{ toJson $value }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "grizzly.selector" . | nindent 6 }}
  podMetricsEndpoints:
    # A pod has one node, so its endpoint always shows the same node.
    - port: endpoint
      scheme: {{ include "grizzly.scheme" . }}
      authorization:
        credentials: {name: {{ quote $secret }}, key: token}
      {{- with include "grizzly.tlsSecret" . }}
      tlsConfig:
        serverName: {{ include "grizzly.releaseName" $ }}.{{ $.Release.Namespace }}.svc
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
      {{- end }}
      # The alerting rules expect these labels.
      relabelings:
        - {targetLabel: job, replacement: grizzly}
        - {targetLabel: cluster, replacement: {{ .Release.Namespace }}/{{ $name }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- end }}
