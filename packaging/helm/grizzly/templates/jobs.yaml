{{- include "grizzly.each" (list . "grizzly.shrinkJob") }}
{{- define "grizzly.shrinkJob" }}
# The Job runs before Helm changes anything, so the ConfigMap still lists the hosts of the previous revision. If no host
# leaves, the Job also succeeds without the cluster or the Secrets.
{{- $peers := dict "configMapKeyRef" (dict "name" (print (include "grizzly.name" .) "-hosts") "key" "peers" "optional" true) }}
{{- $env := list (dict "name" "PEERS" "valueFrom" $peers) (dict "name" "HOSTS" "value" (int .Values.hosts | toString)) }}
{{- $env = append $env (dict "name" "ALLOW_QUORUM_LOSS" "value" (.Values.allowQuorumLoss | default false | toString)) }}
{{ include "grizzly.job" (dict "context" . "name" "shrink" "hook" "pre-upgrade,pre-rollback" "script" "files/shrink.sh" "env" $env) }}
{{- end }}

{{- $previous := dict "configMapKeyRef" (dict "name" (print (include "grizzly.name" .) "-settings") "key" "partitions" "optional" true) }}
{{- $wanted := include "grizzly.each" (list . "grizzly.peers") | replace "\n---\n" " " | trim }}
{{- $env := list (dict "name" "WANTED" "value" $wanted) (dict "name" "PREVIOUS" "valueFrom" $previous) }}
{{- $job := dict "context" . "script" "files/partitions.sh" "weight" -1 }}
---
{{ include "grizzly.job" (merge (dict "name" "remove" "hook" "pre-upgrade,pre-rollback" "env" (append $env (dict "name" "ACTION" "value" "remove"))) $job) }}
{{- if gt (int .Values.partitions) 1 }}
{{- if .Values.restoreFrom }}
{{- fail "restoreFrom restores one cluster, not a group of partitions; see docs/shard/group-backup.md" }}
{{- end }}
---
{{ include "grizzly.job" (merge (dict "name" "add" "hook" "post-install,post-upgrade,post-rollback" "env" (append $env (dict "name" "ACTION" "value" "add"))) $job) }}
{{- end }}
