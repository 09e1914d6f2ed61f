{{/* Pods of a kind of servers. .kind is its name, .server its entry in _servers.tpl. */}}

{{/* The affinity from the values, and the rule that servers of a kind run on different nodes. */}}
{{- define "ozone.affinity" -}}
{{- $affinity := deepCopy ((index .Values (.server.like | default .kind)).pod.affinity | default dict) }}
{{- $rule := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $selector := dict "matchLabels" (include "ozone.selector" . | fromYaml) }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
{{- if or (not .server.volumes) (eq .Values.spread "ScheduleAnyway") }}
{{- $rule = "preferredDuringSchedulingIgnoredDuringExecution" }}
{{- $term = dict "weight" 100 "podAffinityTerm" $term }}
{{- end }}
{{- $rules := $affinity.podAntiAffinity | default dict }}
{{- $_ := set $rules $rule (append (get $rules $rule | default list) $term) }}
{{- toYaml (set $affinity "podAntiAffinity" $rules) }}
{{- end }}

{{- define "ozone.pod" -}}
{{- $values := index .Values (.server.like | default .kind) }}
{{- $keys := include "ozone.keys" . -}}
metadata:
  labels: {{- include "ozone.labels" . | nindent 4 }}
    {{- with .Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    checksum/secrets: {{ include "ozone.checksum" . | quote }}
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- if and .server.health (eq .Values.metrics "annotations") }}
    prometheus.io/scrape: "true"
    prometheus.io/scheme: {{ .server.health.scheme | lower }}
    prometheus.io/port: {{ index .server.ports .server.health.port | quote }}
    prometheus.io/path: {{ .server.health.metrics }}
    {{- end }}
spec:
  serviceAccountName: {{ include "ozone.serviceAccountName" . }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: 90
  securityContext: {{- toYaml .Values.securityContext | nindent 4 }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with omit $values.pod "affinity" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  affinity: {{- include "ozone.affinity" . | nindent 4 }}
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{- include "ozone.selector" . | nindent 10 }}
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
        {{- range $variable, $key := .server.optional }}
        - {name: {{ $variable }}, valueFrom: {secretKeyRef: {name: {{ $keys }}, key: {{ $key }}, optional: true}}}
        {{- end }}
        - name: STORE_IDENTITY
          valueFrom: {configMapKeyRef: {name: {{ include "ozone.identity" . }}, key: {{ include "ozone.store" . }}}}
        {{- if .Values.tls.authorities }}
        - {name: SSL_CERT_DIR, value: /authorities}
        {{- end }}
        {{- range $key, $value := include "ozone.settings" . | fromYaml }}
        - {name: OZONE-SITE.XML_{{ $key }}, value: {{ $value | toString | quote }}}
        {{- end }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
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
        {{- end }}
        {{- if .server.tmp }}
        - {name: tmp, mountPath: /tmp}
        {{- end }}
        {{- if .server.tls }}
        - {name: tls, mountPath: /tls, readOnly: true}
        {{- end }}
        {{- if .Values.tls.authorities }}
        - {name: authorities, mountPath: /authorities, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- with .server.first }}
  initContainers:
    - name: {{ .name }}
      command: {{ toJson .command }}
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
    {{- end }}
    {{- if .server.tmp }}
    - {name: tmp, emptyDir: {medium: Memory}}
    {{- end }}
    {{- with .server.tls }}
    - {name: tls, secret: {secretName: {{ . }}, defaultMode: 0440}}
    {{- end }}
    {{- with .Values.tls.authorities }}
    - {name: authorities, secret: {secretName: {{ . }}}}
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
