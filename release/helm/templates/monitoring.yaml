{{- if eq .Values.metrics "PodMonitor" }}
{{- range $kind, $server := include "ozone.servers" . | fromYaml }}
{{- if $server.health }}
{{- $context := merge (dict "kind" $kind) $ }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "ozone.fullname" $ }}-{{ $kind }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ozone.labels" $context | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/name # alerts.yaml expects the job "ozone"
  selector:
    matchLabels: {{- include "ozone.selector" $context | nindent 6 }}
  podMetricsEndpoints:
    - port: {{ $server.health.port }}
      path: {{ $server.health.metrics }}
      scheme: {{ $server.health.scheme | lower }}
      tlsConfig: {insecureSkipVerify: true} # the address is that of the pod
{{- end }}
{{- end }}
{{- end }}
