apiVersion: v1
kind: ServiceAccount
{{ include "skep.metadata" . }}
---
# The launcher's rights. They end at this namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "skep.metadata" . }}
rules:
  - { apiGroups: [""], resources: [pods], verbs: [create, get, list, watch, patch, delete, deletecollection] }
  - { apiGroups: [""], resources: [pods/log], verbs: [get] }
  - { apiGroups: [""], resources: [pods/exec], verbs: [create, get] }
  - { apiGroups: [""], resources: [secrets], verbs: [create, get, list, deletecollection] }
  # For `skep tokens rotate admin`.
  - { apiGroups: [""], resources: [secrets], resourceNames: [{{ .Release.Name | quote }}], verbs: [patch] }
  - { apiGroups: [""], resources: [persistentvolumeclaims], verbs: [create, get, list, patch, delete] }
  - { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [create, list, patch, delete, deletecollection] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "skep.metadata" . }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name | quote }} }
subjects:
  - { kind: ServiceAccount, name: {{ .Release.Name | quote }}, namespace: {{ .Release.Namespace | quote }} }
---
# The admin token of the control API. An upgrade keeps it.
{{- $existing := lookup "v1" "Secret" .Release.Namespace .Release.Name }}
apiVersion: v1
kind: Secret
{{ include "skep.metadata" . }}
data:
  token: {{ dig "data" "token" (randAlphaNum 48 | b64enc) $existing }}
