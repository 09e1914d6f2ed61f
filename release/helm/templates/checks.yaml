{{- /* Refuses values that would replace the keys or serve an empty store. See docs/decisions/2026-12-30-helm-chart.md. */}}
{{- $name := include "ozone.fullname" . }}
{{- $store := include "ozone.store" . }}
{{- /* Even an empty list has a kind. Only `helm template` and Argo CD, which do not ask the cluster, get nothing. */}}
{{- $claims := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" }}

{{- if not $claims }}
  {{- if not .Values.keys.secret }}
    {{- fail "set keys.secret to a secret of your own (docs/guides/kubernetes.md): without access to the cluster, the chart would generate new keys each time" }}
  {{- end }}
  {{- $public := or .Values.hosts (ne .Values.service.type "ClusterIP") }}
  {{- if and $public (ne $name .Release.Name) (not .Values.fullnameOverride) }}
    {{- fail (printf "set fullnameOverride to %s for a new store, or to the name of your existing StatefulSet without -om or -server: without access to the cluster, the chart cannot look for the volumes" $name) }}
  {{- end }}
{{- else }}
  {{- $hasVolumes := false }}
  {{- $stores := keys ((lookup "v1" "ConfigMap" .Release.Namespace (include "ozone.identity" .)).data | default dict) }}
  {{- range $claims.items }}
    {{- $labels := .metadata.labels | default dict }}
    {{- $instance := get $labels "app.kubernetes.io/instance" }}
    {{- $kind := get $labels "app.kubernetes.io/component" }}
    {{- if and (eq (get $labels "app.kubernetes.io/name") "ozone") (has $instance (list $name $.Release.Name)) (has $kind (list "om" "server")) }}
      {{- $hasVolumes = true }}
      {{- $stores = append $stores (printf "%s-%s" $instance $kind) }}
    {{- end }}
  {{- end }}

  {{- range without $stores $store }}
    {{- fail (printf "the data is in the volumes of %s, and %s would be empty: set fullnameOverride=%s and server.enabled=%t. To move the data, restore its backup into another release" . $store (regexReplaceAll "-(om|server)$" . "") (hasSuffix "-server" .)) }}
  {{- end }}
  {{- $hasKeys := or .Values.keys.secret (lookup "v1" "Secret" .Release.Namespace (include "ozone.keys" .)) }}
  {{- if and (or $hasVolumes .Values.restore.enabled) (not $hasKeys) }}
    {{- fail "set keys.secret to the secret with the keys of this store: new keys could not read its data" }}
  {{- end }}
  {{- if and .Values.om.repair (not $hasVolumes) }}
    {{- fail "om.repair needs the volumes of a store: to install a store from its backup, set restore.enabled instead" }}
  {{- end }}
  {{- if and .Values.restore.enabled $hasVolumes }}
    {{- $restoring := false }}
    {{- range dig "spec" "template" "spec" "initContainers" list (lookup "apps/v1" "StatefulSet" .Release.Namespace $store) }}
      {{- $restoring = or $restoring (eq .name "restore") }}
    {{- end }}
    {{- if not $restoring }}
      {{- fail (printf "restore.enabled needs new volumes, but %s already has some: restore into another release, or turn the value off" $store) }}
    {{- end }}
  {{- end }}
{{- end }}
