{{- if and (or .Values.ingress.enabled .Values.tls.issuer) (not .Values.hosts) }}
{{- fail "hosts is empty: an ingress and a certificate need the names by which clients reach S3" }}
{{- end }}
{{- if and .Values.server.enabled (ne .Values.metrics "none") (or .Values.ingress.enabled (ne .Values.service.type "ClusterIP")) }}
{{- fail "metrics must be none: a single server has them at the port of S3, so everyone could read the names of buckets. Scrape with the token of `mc admin prometheus generate` instead" }}
{{- end }}
{{- $name := printf "%s-s3" (include "ozone.fullname" .) }}
{{- $kind := ternary "server" "gateway" .Values.server.enabled }}
{{- $context := merge (dict "kind" $kind) . }}
{{- $labels := include "ozone.labels" $context }}
{{- $certificate := include "ozone.certificate" . }}
{{- $https := and $certificate (not .Values.ingress.enabled) }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "ozone.selector" $context | nindent 4 }}
  ports:
    {{- if $https }}
    - {name: https, port: 443, targetPort: s3}
    {{- else }}
    - {name: http, port: 80, targetPort: s3}
    {{- end }}
{{- if .Values.tls.issuer }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $certificate }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
spec:
  secretName: {{ $certificate }}
  dnsNames: {{- toYaml .Values.hosts | nindent 4 }}
  issuerRef: {{- toYaml .Values.tls.issuer | nindent 4 }}
{{- end }}
{{- if .Values.ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
  {{- with .Values.ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- if $certificate }}
  tls:
    - secretName: {{ $certificate }}
      hosts: {{- toYaml .Values.hosts | nindent 8 }}
  {{- end }}
  rules:
    {{- range .Values.hosts }}
    - host: {{ . | quote }}
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: {{ $name }}, port: {name: http}}}}]
    {{- end }}
{{- end }}
