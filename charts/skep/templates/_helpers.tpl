{{- define "skep.labels" -}}
app.kubernetes.io/name: skep
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: control-api
{{- end }}

{{- define "skep.metadata" -}}
metadata:
  name: {{ .Release.Name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "skep.labels" . | nindent 4 }}
{{- end }}
