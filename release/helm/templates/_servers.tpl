{{/* What distinguishes the pods of each kind of servers. _pod.tpl and servers.yaml make objects of it. `env`,
     `optional` and `keys` come from the secret. `first` is an init container. */}}
{{- define "ozone.servers" -}}
{{- $name := include "ozone.fullname" . }}
{{- $certificate := and (not .Values.ingress.enabled) (include "ozone.certificate" .) }}
{{- $backup := "OZONE_BACKUP_TO: backup-to, OZONE_BACKUP_FROM: backup-from, OZONE_BACKUP_PASSWORD: backup-password" }}
{{- $restore := concat (list "sh" "-c" (.Files.Get "scripts/restore.sh") "restore") .Values.restore.options }}
{{- if .Values.server.enabled }}
server:
  {{- if .Values.restore.enabled }}
  first: {name: restore, command: {{ toJson $restore }}}
  {{- end }}
  command: [ozone, server, /data]
  replicas: 1
  ports: {s3: 9000}
  health:
    port: s3
    scheme: {{ ternary "HTTPS" "HTTP" (not (empty $certificate)) }}
    live: /minio/health/live
    ready: /minio/health/ready
    metrics: /minio/v2/metrics/cluster
  volumes: {data: {{ .Values.server.storage }}}
  tls: {{ $certificate }}
  env: {MINIO_ROOT_USER: access-key, MINIO_ROOT_PASSWORD: secret-key, OZONE_SSE_KEYS: sse-keys}
  optional: {OZONE_OPENID_CLIENT_SECRET: openid-client-secret, {{ $backup }}}
{{- else }}
om:
  {{- if .Values.restore.enabled }}
  first: {name: restore, command: {{ toJson $restore }}}
  optional: {OZONE_SSE_KEYS: sse-keys, {{ $backup }}}
  {{- end }}
  command: [om]
  replicas: {{ ternary 0 3 .Values.om.repair }}
  ports: {rpc: 9862, raft: 9872, web: 9874}
  health: &health {port: web, scheme: HTTP, live: /healthz, ready: /readyz, metrics: /metrics}
  volumes: {data: {{ .Values.om.storage }}}
  keys: [admin.key, secret.key]
  settings:
    ozone.om.node.id: $(POD_NAME)
    mini.machine.name: $(NODE_NAME)
    ozone.om.s3.secret.key.file: /keys/secret.key
    ozone.metadata.dirs: /data/metadata
{{- if .Values.om.repair }}
repair:
  like: om
  command: [sleep, "86400"]
  replicas: 1
  claims: {data: data-{{ $name }}-om-0}
  keys: [admin.key]
{{- if .Values.backup.schedule }}
backups:
  like: om
  command: [sleep, "86400"]
  replicas: 1
  claims: {backups: {{ $name }}-backup}
{{- end }}
{{- end }}
datanode:
  first: {name: new-volumes, command: [sh, -c, {{ .Files.Get "scripts/new-volumes.sh" | toJson }}]}
  command: [datanode]
  replicas: {{ .Values.datanode.replicas }}
  ports: {data: 9859, web: 9882}
  # The disruption budget lets the next pod go only when the store has rebuilt what this one had lost or missed.
  health: {port: web, scheme: HTTP, live: /healthz, ready: /readyz/rebuilt, metrics: /metrics}
  volumes:
  {{- range $i, $size := .Values.datanode.disks }}
    disk{{ $i }}: {{ $size }}
  {{- end }}
  keys: [admin.key]
  settings:
    hdds.datanode.hostname: $(POD_NAME).{{ $name }}-datanode
    hdds.datanode.dir: {{ range $i, $_ := .Values.datanode.disks }}{{ if $i }},{{ end }}/disk{{ $i }}/hdds{{ end }}
    mini.machine.name: $(NODE_NAME)
    mini.datanode.rack: $(ZONE)
gateway:
  first: {name: wait, command: [ozone, admin, om, status, --wait]} # in an upgrade, the oms come first
  command: [s3g]
  replicas: {{ .Values.gateway.replicas }}
  ports: {s3: {{ ternary 9879 9878 (not (empty $certificate)) }}, web: 19878}
  health: *health
  tls: {{ $certificate }}
  keys: [admin.key]
  env: {OZONE_ROOT_ACCESS_KEY: access-key, OZONE_ROOT_SECRET_KEY: secret-key, OZONE_SSE_KEYS: sse-keys}
  optional: {OZONE_OPENID_CLIENT_SECRET: openid-client-secret, {{ $backup }}}
{{- end }}
{{- end }}

{{/* The secret with the certificate, or nothing. */}}
{{- define "ozone.certificate" -}}
{{- if .Values.tls.issuer }}{{ include "ozone.fullname" . }}-tls{{ else }}{{ .Values.tls.secret }}{{ end }}
{{- end }}

{{/* The settings of a pod: those in values.yaml, of its kind, and of all. */}}
{{- define "ozone.settings" -}}
{{- $common := include "ozone.common" . | fromYaml }}
{{- toYaml (merge (deepCopy .Values.settings) (.server.settings | default dict) $common) }}
{{- end }}

{{- define "ozone.common" -}}
{{- $name := include "ozone.fullname" . }}
{{- if .Values.server.enabled }}
mini.s3g.console.command.prefix: kubectl exec -it -n {{ .Release.Namespace }} {{ $name }}-server-0 --
mini.s3g.metrics.public: {{ ne .Values.metrics "none" }}
{{- else }}
mini.metrics.public: {{ ne .Values.metrics "none" }}
ozone.security.enabled: true
ozone.admin.key.file: /keys/admin.key
mini.s3g.console.command.prefix: kubectl exec -it -n {{ .Release.Namespace }} {{ $name }}-om-0 --
ozone.om.service.ids: om
ozone.om.nodes.om: {{ $name }}-om-0,{{ $name }}-om-1,{{ $name }}-om-2
{{- range until 3 }}
ozone.om.address.om.{{ $name }}-om-{{ . }}: {{ $name }}-om-{{ . }}.{{ $name }}-om
{{- end }}
{{- end }}
{{- if .server.tls }}
mini.s3g.tls.cert.file: /tls/tls.crt
mini.s3g.tls.key.file: /tls/tls.key
{{- if not .Values.server.enabled }}
ozone.s3g.http-address: 127.0.0.1:9878 # the port without TLS
{{- end }}
{{- end }}
ozone.s3g.domain.name: {{ range .Values.hosts }}{{ if hasPrefix "*." . }}{{ trimPrefix "*." . }},{{ end }}{{ end }}
{{- end }}
