{{- if and .Values.backup.schedule (not .Values.server.enabled) }}
{{- $name := printf "%s-backup" (include "ozone.fullname" .) }}
{{- $command := printf `set -e
ozone admin om backup /backups
set -- /backups/*.ozbackup
while [ $# -gt %v ]; do rm "$1"; shift; done` .Values.backup.keep }}
{{- $server := dict "like" "om" "keys" (list "admin.key") "claims" (dict "backups" $name) }}
{{- $_ := set $server "command" (list "sh" "-c" $command) }}
{{- $context := merge (dict "kind" "backup" "server" $server) . }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ozone.labels" $context | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template: {{- include "ozone.pod" $context | nindent 8 }}
          restartPolicy: OnFailure
---
{{- $bind := dict "like" "om" "claims" $server.claims "command" (list "ls" "/backups") }}
{{- $pod := include "ozone.pod" (merge (dict "kind" "backup" "server" $bind) .) }}
# Most storage classes create a volume only for a pod, and `helm install --wait` waits for the volume.
# The pod of a job cannot be changed, so another pod gets another name.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ sha256sum $pod | trunc 8 }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ozone.labels" $context | nindent 4 }}
spec:
  template: {{- $pod | nindent 4 }}
      restartPolicy: OnFailure
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ozone.labels" $context | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources: {requests: {storage: {{ .Values.backup.storage }}}}
{{- end }}
