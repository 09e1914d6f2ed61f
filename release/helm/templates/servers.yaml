{{- $servers := include "ozone.servers" . | fromYaml }}
{{- range $kind, $server := $servers }}
{{- $context := merge (dict "kind" $kind "server" $server) $ }}
{{- $name := printf "%s-%s" (include "ozone.fullname" $) $kind }}
{{- $selector := include "ozone.selector" $context }}
{{- $labels := include "ozone.labels" $context }}
---
apiVersion: apps/v1
{{- if $server.volumes }}
kind: StatefulSet
{{- else }}
kind: Deployment
{{- end }}
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: {{ $server.replicas }}
  minReadySeconds: 10
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template: {{- include "ozone.pod" $context | nindent 4 }}
  {{- if $server.volumes }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel # a new cluster starts when all oms run
  volumeClaimTemplates:
    {{- range $volume, $size := $server.volumes }}
    - metadata:
        name: {{ $volume }}
        labels: {{- $selector | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with (index $.Values $kind).storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ $size }}}}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # oms elect a leader, and datanodes are rebuilt, before they are ready
  selector: {{- $selector | nindent 4 }}
  ports:
    {{- range $port, $number := $server.ports }}
    - {name: {{ $port }}, port: {{ $number }}}
    {{- end }}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $selector | nindent 6 }}
{{- end }}
