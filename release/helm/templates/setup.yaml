{{- $name := printf "%s-setup" (include "ozone.fullname" .) }}
{{- /* An earlier job may have users to disable, although the values list nothing any more. */}}
{{- $earlier := lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- if and (or .Values.buckets .Values.users .Values.policies $earlier) (not .Values.om.repair) }}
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

    # This group has no rights. It records the users of the job, so that the job never disables anybody else.
    group={{ $name }}
    listed=" {{ range .Values.users }}{{ .name }} {{ end }}"

    # set_user NAME SECRET POLICIES
    set_user() {
      users=$(client admin user list store)
      printf '%s\n' "$2" | client admin user add store "$1"
      # During an upgrade, a gateway of the previous release may have answered, which enables the user.
      if [[ $users == *"disabled  $1 "* ]]; then client admin user disable store "$1"; fi
      client admin group add store "$group" "$1"
      client admin policy set store "$3" "user=$1"
    }

    # The store may be away for long, as during a recovery of the metadata.
    until MC_HOST_store=$endpoint client ready store; do sleep 5; done
    printf '%s\n' "$ROOT_ACCESS_KEY" "$ROOT_SECRET_KEY" | client alias set store "$endpoint"
    groups=$(client admin group list store)
    if [[ $'\n'$groups$'\n' == *$'\n'$group$'\n'* ]]; then
      info=$(client admin group info store "$group")
      members=${info##*Members:}
      for user in ${members//,/ }; do
        if [[ $listed != *" $user "* ]]; then
          client admin user disable store "$user"
          client admin group remove store "$group" "$user"
        fi
      done
    fi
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
    set_user {{ .name }} "${SECRET_KEY_{{ $i }}:?is empty}" "{{ join "," .policies }}"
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
