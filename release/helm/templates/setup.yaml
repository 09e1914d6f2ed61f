{{- if and (or .Values.buckets .Values.users .Values.policies) (not .Values.om.repair) }}
{{- $name := printf "%s-setup" (include "ozone.fullname" .) }}
{{- $endpoint := include "ozone.endpoint" . }}
{{- $secrets := dict }}
{{- range $i, $user := .Values.users }}
{{- $_ := set $secrets (printf "SECRET_KEY_%d" $i) $user.secretKeyRef }}
{{- end }}
{{- $server := dict "like" (ternary "server" "gateway" .Values.server.enabled) "script" $name "tmp" true "secrets" $secrets }}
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

    # The store may be away for long, as during a recovery of the metadata.
    until MC_HOST_store=$endpoint client ready store; do sleep 5; done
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
{{- $pod := include "ozone.pod" $context }}
{{- $inputs := list $pod .Values.buckets .Values.policies .Values.users .Release.Revision }}
# This is no hook: Helm would run a hook only when the applications that need the buckets are ready, and would wait for
# it while the store is down. A job cannot be changed and runs once, so each revision of the release has another name.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ toJson $inputs | sha256sum | trunc 8 }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ozone.labels" $context | nindent 4 }}
spec:
  template: {{- $pod | nindent 4 }}
      restartPolicy: Never
{{- end }}
