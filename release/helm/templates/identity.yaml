# Every pod needs the key in this ConfigMap, which cannot be changed. So if server.enabled or the names change, the pods
# of the new, empty store do not start, however the chart is applied.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ozone.identity" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "ozone.labels" . | nindent 4 }}
immutable: true
data:
  {{ include "ozone.store" . }}: The store is in the volumes of this StatefulSet. Keep server.enabled and the names.
