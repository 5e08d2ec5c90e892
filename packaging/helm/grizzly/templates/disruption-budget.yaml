{{- include "grizzly.each" (list . "grizzly.disruptionBudget") }}
{{- define "grizzly.disruptionBudget" }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "grizzly.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "grizzly.selector" . | nindent 6 }}
{{- end }}
