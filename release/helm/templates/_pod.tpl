{{/* Pods of a kind of servers. .kind is its name, .server its entry in _servers.tpl. */}}

{{- define "ozone.selector" -}}
app.kubernetes.io/name: ozone
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: {{ .kind }}
{{- end }}

{{- define "ozone.labels" -}}
{{ include "ozone.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "ozone.pod" -}}
{{- $values := index .Values (.server.like | default .kind) }}
{{- $keys := .Values.keys.secret | default (printf "%s-keys" .Release.Name) -}}
metadata:
  labels: {{- include "ozone.labels" . | nindent 4 }}
  {{- if and .server.health (eq .Values.metrics "annotations") }}
  annotations:
    prometheus.io/scrape: "true"
    prometheus.io/scheme: {{ .server.health.scheme | lower }}
    prometheus.io/port: {{ index .server.ports .server.health.port | quote }}
    prometheus.io/path: {{ .server.health.metrics }}
  {{- end }}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: 90
  securityContext: {{- toYaml .Values.securityContext | nindent 4 }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $values.pod }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  topologySpreadConstraints:
  {{- range $key := list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
    - topologyKey: {{ $key }}
      maxSkew: 1
      whenUnsatisfiable: {{ ternary $.Values.spread "ScheduleAnyway" (eq $key "kubernetes.io/hostname") }}
      labelSelector:
        matchLabels: {{- include "ozone.selector" $ | nindent 10 }}
  {{- end }}
  containers:
    - name: {{ .kind }}
      {{- $tag := .Values.image.tag | default (printf "%s-nonroot" .Chart.AppVersion) }}
      image: &image {{ .Values.image.repository }}:{{ $tag }}
      imagePullPolicy: &pull {{ .Values.image.pullPolicy }}
      command: {{ .server.command | toJson }}
      env: &env
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - name: ZONE
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
        {{- range $variable, $key := .server.env }}
        - {name: {{ $variable }}, valueFrom: {secretKeyRef: {name: {{ $keys }}, key: {{ $key }}}}}
        {{- end }}
        {{- range $variable, $reference := .server.secrets }}
        - {name: {{ $variable }}, valueFrom: {secretKeyRef: {{ toJson $reference }}}}
        {{- end }}
        {{- if (.server.ports | default dict).s3 }}
        - name: OZONE_OPENID_CLIENT_SECRET
          valueFrom: {secretKeyRef: {name: {{ $keys }}, key: openid-client-secret, optional: true}}
        {{- range $name := list "to" "from" "password" }}
        - name: OZONE_BACKUP_{{ upper $name }}
          valueFrom: {secretKeyRef: {name: {{ $keys }}, key: backup-{{ $name }}, optional: true}}
        {{- end }}
        {{- end }}
        {{- range $key, $value := include "ozone.settings" . | fromYaml }}
        - {name: OZONE-SITE.XML_{{ $key }}, value: {{ $value | toString | quote }}}
        {{- end }}
      {{- with .server.ports }}
      ports:
        {{- range $port, $number := . }}
        - {name: {{ $port }}, containerPort: {{ $number }}}
        {{- end }}
      {{- end }}
      {{- with .server.health }}
      startupProbe:
        httpGet: &live {path: {{ .live }}, port: {{ .port }}, scheme: {{ .scheme }}}
        periodSeconds: 2
        failureThreshold: 150
      livenessProbe:
        httpGet: *live
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: {{ .ready }}, port: {{ .port }}, scheme: {{ .scheme }}}
        periodSeconds: 3
        timeoutSeconds: 3
      {{- end }}
      {{- if hasKey (.server.ports | default dict) "s3" }}
      lifecycle: {preStop: {exec: {command: [sleep, "5"]}}} # new connections go to other pods first
      {{- end }}
      resources: &resources {{- toYaml $values.resources | nindent 8 }}
      securityContext: &unprivileged
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts: &mounts
        {{- range $volume, $_ := merge dict (.server.volumes | default dict) (.server.claims | default dict) }}
        - {name: {{ $volume }}, mountPath: /{{ $volume }}}
        {{- end }}
        {{- if .server.keys }}
        - {name: keys, mountPath: /keys, readOnly: true}
        {{- end }}
        {{- if .server.script }}
        - {name: script, mountPath: /script, readOnly: true}
        - {name: tmp, mountPath: /tmp}
        {{- end }}
        {{- if .server.tls }}
        - {name: tls, mountPath: /tls, readOnly: true}
        {{- end }}
  {{- with .server.first }}
  initContainers:
    - name: wait
      command: {{ toJson . }}
      image: *image
      imagePullPolicy: *pull
      env: *env
      resources: *resources
      securityContext: *unprivileged
      volumeMounts: *mounts
  {{- end }}
  volumes:
    {{- range $volume, $claim := .server.claims }}
    - {name: {{ $volume }}, persistentVolumeClaim: {claimName: {{ $claim }}}}
    {{- end }}
    {{- with .server.keys }}
    - name: keys
      secret:
        secretName: {{ $keys }}
        defaultMode: 0440
        items:
          {{- range . }}
          - {key: {{ . }}, path: {{ . }}}
          {{- end }}
    {{- end }}
    {{- with .server.script }}
    - {name: script, configMap: {name: {{ . }}}}
    - {name: tmp, emptyDir: {medium: Memory}}
    {{- end }}
    {{- with .server.tls }}
    - {name: tls, secret: {secretName: {{ . }}, defaultMode: 0440}}
    {{- end }}
{{- end }}
