{{- if and (or .Values.buckets .Values.users .Values.policies) (not .Values.om.repair) }}
{{- $name := printf "%s-setup" (include "ozone.fullname" .) }}
{{- $https := and (include "ozone.certificate" .) (not .Values.ingress.enabled) }}
{{- $endpoint := printf "%s://%s-s3" (ternary "https" "http" (not (empty $https))) (include "ozone.fullname" .) }}
{{- $secrets := dict }}
{{- range $i, $user := .Values.users }}
{{- $_ := set $secrets (printf "SECRET_KEY_%d" $i) $user.secretKeyRef }}
{{- end }}
{{- $server := dict "like" (ternary "server" "gateway" .Values.server.enabled) "script" $name "secrets" $secrets }}
{{- $_ := set $server "command" (list "sh" "/script/setup.sh" $endpoint "/script" "/tmp") }}
{{- $_ := set $server "env" (dict "ROOT_ACCESS_KEY" "access-key" "ROOT_SECRET_KEY" "secret-key") }}
{{- $context := merge (dict "kind" "setup" "server" $server) . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ozone.labels" $context | nindent 4 }}
data:
  {{- range $policy, $document := .Values.policies }}
  {{ $policy }}.json: {{ toJson $document | quote }}
  {{- end }}
  {{- /* values.schema.json allows no character in names that has a meaning for the shell. */}}
  setup.sh: |
    set -eu
    endpoint=$1 policies=$2
    export MC_CONFIG_DIR=$3
    # A certificate is for the public names, not for the service. Requests are signed, and secret keys are encrypted.
    client() { mc --insecure "$@"; }

    # Adding a user would enable it again, although an administrator has disabled it.
    add_user() {
      users=$(client admin user list store)
      if [[ $users == *"disabled  $1 "* ]]; then
        echo "The user $1 is disabled, and keeps its secret key."
      else
        printf '%s\n' "$2" | client admin user add store "$1"
      fi
    }

    MC_HOST_store=$endpoint client ready store
    printf '%s\n' "$ROOT_ACCESS_KEY" "$ROOT_SECRET_KEY" | client alias set store "$endpoint"
    {{- range .Values.buckets }}
    client mb --ignore-existing store/{{ .name }}
    {{- if .versioning }}
    client version enable store/{{ .name }}
    {{- end }}
    {{- end }}
    {{- range $policy, $_ := .Values.policies }}
    client admin policy create store {{ $policy }} "$policies/{{ $policy }}.json"
    {{- end }}
    {{- range $i, $user := .Values.users }}
    add_user {{ .name }} "${SECRET_KEY_{{ $i }}:?is empty}"
    {{- with .policies }}
    client admin policy attach store {{ join " " . }} --user {{ $user.name }}
    {{- end }}
    {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ozone.labels" $context | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  template: {{- include "ozone.pod" $context | nindent 4 }}
      restartPolicy: Never
{{- end }}
