{{- if .Values.tls.issuer }}
{{- $name := include "grizzly.name" . }}
{{- $service := printf "%s.%s" $name .Release.Namespace }}
{{- $domain := include "grizzly.domain" . }}
{{- $names := list $name $service (print $service ".svc") (print $service ".svc." .Values.clusterDomain) $domain (print "*." $domain) }}
{{- range $k := untilStep 2 (add1 .Values.partitions | int) 1 }}
{{- $service := printf "%s-p%d.%s" $name $k $.Release.Namespace }}
{{- $names = concat $names (list (print $name "-p" $k) $service (print $service ".svc") (print $service ".svc." $.Values.clusterDomain) (printf "*.%s-p%d-hosts.%s.svc" $name $k $.Release.Namespace)) }}
{{- end }}
# One certificate serves all pods. The members require the name of the headless service in it (tls.member_name).
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "grizzly.metadata" (list . "") | nindent 2 }}
spec:
  secretName: {{ include "grizzly.tlsSecret" . | quote }}
  issuerRef:
    name: {{ .Values.tls.issuer | quote }}
    kind: {{ .Values.tls.issuerKind | quote }}
    group: {{ .Values.tls.issuerGroup | quote }}
  commonName: {{ quote $name }}
  dnsNames: {{ concat $names (.Values.tls.dnsNames | default list) | toJson }}
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
{{- end }}
