{{- $name := include "ozone.keys" . }}
{{- if not (or .Values.keys.secret (lookup "v1" "Secret" .Release.Namespace $name)) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "ozone.labels" . | nindent 4 }}
  annotations:
    # A hook is no part of the release, so no upgrade, rollback or uninstallation touches the keys.
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: hook-failed # the default would replace an existing secret
data: {{ include "ozone.keyEntries" . }}
{{- end }}
