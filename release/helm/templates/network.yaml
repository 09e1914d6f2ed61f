{{- if .Values.networkPolicy }}
{{- range $kind, $server := include "ozone.servers" . | fromYaml }}
{{- if $server.ports }}
{{- $context := merge (dict "kind" $kind) $ }}
{{- $public := list }}
{{- if $server.ports.s3 }}{{ $public = append $public "s3" }}{{ end }}
{{- if ne $.Values.metrics "none" }}{{ $public = append $public $server.health.port }}{{ end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ozone.fullname" $ }}-{{ $kind }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ozone.labels" $context | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "ozone.selector" $context | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: ozone, app.kubernetes.io/instance: {{ include "ozone.fullname" $ | quote }}}
    {{- range uniq $public }}
    - ports: [{port: {{ . }}}]
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
