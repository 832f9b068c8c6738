{{- if .Values.networkPolicy }}
{{- $nodes := dict "matchLabels" (dict "skep.control-api" .Release.Name) | toJson }}
{{- $api := dict "matchLabels" (include "skep.labels" . | fromYaml) | toJson -}}
# The control API's egress is open, because a policy cannot select Kubernetes' API server.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "skep.metadata" . }}
spec:
  podSelector: {{ $api }}
  policyTypes: [Ingress, Egress]
  ingress: [{ from: [{ podSelector: {{ $nodes }} }] }]
  egress: [{}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: "{{ .Release.Name }}-nodes", namespace: {{ .Release.Namespace | quote }} }
spec:
  podSelector: {{ $nodes }}
  policyTypes: [Ingress, Egress]
  ingress: [{ from: [{ podSelector: {{ $nodes }} }, { podSelector: {{ $api }} }] }]
  egress:
    - to: [{ podSelector: {{ $nodes }} }, { podSelector: {{ $api }} }]
    - ports: [{ protocol: UDP, port: 53 }, { protocol: TCP, port: 53 }]
{{- end }}
