{{/* The prefix of all names. It leaves room for "-datanode" in the 52 characters of a StatefulSet's name. */}}
{{- define "ozone.fullname" -}}
{{- $name := .Values.nameOverride | default .Chart.Name }}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if contains $name .Release.Name }}
{{- .Release.Name | trunc 43 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name $name | trunc 43 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{/* The instance is the full name, so that a service never selects the pods of another store in the same release. */}}
{{- define "ozone.selector" -}}
app.kubernetes.io/name: ozone
app.kubernetes.io/instance: {{ include "ozone.fullname" . | quote }}
{{- with .kind }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{- define "ozone.labels" -}}
{{ include "ozone.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The address of S3 for the chart's own clients. */}}
{{- define "ozone.endpoint" -}}
{{- $https := and (include "ozone.certificate" .) (not .Values.ingress.enabled) }}
{{- printf "%s://%s-s3" (ternary "https" "http" (not (empty $https))) (include "ozone.fullname" .) }}
{{- end }}

{{/* The name of the secret with the keys. */}}
{{- define "ozone.keys" -}}
{{ .Values.keys.secret | default (printf "%s-keys" (include "ozone.fullname" .)) }}
{{- end }}

{{- define "ozone.serviceAccountName" -}}
{{ .Values.serviceAccount.name | default (ternary (include "ozone.fullname" .) "default" .Values.serviceAccount.create) }}
{{- end }}

{{/* The name of the StatefulSet that has the metadata. Another name means another store. */}}
{{- define "ozone.store" -}}
{{ include "ozone.fullname" . }}-{{ ternary "server" "om" .Values.server.enabled }}
{{- end }}

{{/* The name of the ConfigMap in identity.yaml. No value changes this name. */}}
{{- define "ozone.identity" -}}
{{ .Release.Name }}-{{ .Chart.Name | lower }}-identity
{{- end }}

{{/* The entries of the secret with the keys, in base64, as JSON. If the chart has to generate the keys, every caller
     gets the same ones: pods of the first revision must have the checksum that an upgrade will find. */}}
{{- define "ozone.keyEntries" -}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace (include "ozone.keys" .) }}
{{- if or $secret .Values.keys.secret }}
{{- toJson ($secret.data | default dict) }}
{{- else }}
{{- if not .Values.keys.generated }}
{{- $new := dict "access-key" (b64enc "admin") "secret-key" (randAlphaNum 40 | b64enc) }}
{{- $_ := set $new "admin.key" (randAlphaNum 64 | sha256sum | b64enc) }}
{{- $_ := set $new "secret.key" (randAlphaNum 64 | sha256sum | b64enc) }}
{{- $_ := set $new "sse-keys" (printf "k1:%s" (randBytes 32) | b64enc) }}
{{- $_ := set .Values.keys "generated" $new }}
{{- end }}
{{- toJson .Values.keys.generated }}
{{- end }}
{{- end }}

{{/* A checksum of the secrets that a server reads, so that an upgrade restarts the server if they have changed. */}}
{{- define "ozone.checksum" -}}
{{- $keys := include "ozone.keyEntries" . | fromJson }}
{{- $used := dict }}
{{- range concat (.server.keys | default list) (values (.server.env | default dict)) (values (.server.optional | default dict)) }}
{{- $_ := set $used . (get $keys .) }}
{{- end }}
{{- with .Values.tls.authorities }}
{{- $_ := set $used "authorities" (lookup "v1" "Secret" $.Release.Namespace .).data }}
{{- end }}
{{- toJson $used | sha256sum }}
{{- end }}
