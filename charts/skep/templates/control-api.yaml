{{- $image := .Values.image | default (printf "skep:%s" .Chart.AppVersion) }}
{{- $policy := .Values.imagePullPolicy | default (contains "/" $image | ternary "Always" "IfNotPresent") }}
{{- $pod := merge (dict "imagePullPolicy" $policy) (pick .Values "groupImagePullPolicy" "imagePullSecrets") .Values.nodes }}
{{- $_ := set $pod "storageClassName" ($pod.storageClassName | default .Values.storage.className) }}
{{- $launcher := pick .Values "scheduleTimeoutSeconds" "testNetwork" "oldClusters" }}
{{- $_ := merge $launcher (dict "namespace" .Release.Namespace "release" .Release.Name "pod" $pod) }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace .Release.Name -}}
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "skep.metadata" . }}
  # The volume may hold the only copy of a study's results. The next installation uses it again.
  annotations: { helm.sh/resource-policy: keep }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: {{ .Values.storage.size | default (dig "spec" "resources" "requests" "storage" "10Gi" $claim) | quote }} } }
  {{- with .Values.storage.className | default (dig "spec" "storageClassName" "" $claim) }}
  storageClassName: {{ quote . }}
  {{- end }}
---
# Nodes reach the control API here, over TLS. People use `kubectl port-forward` to the pod's port 7701.
apiVersion: v1
kind: Service
{{ include "skep.metadata" . }}
spec:
  selector: {{- include "skep.labels" . | nindent 4 }}
  ports: [{ name: https, port: 7700 }]
---
apiVersion: apps/v1
kind: Deployment
{{ include "skep.metadata" . }}
spec:
  replicas: 1
  # Only one control API can use the volume at a time.
  strategy: { type: Recreate }
  selector:
    matchLabels: {{- include "skep.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "skep.labels" . | fromYaml) .Values.controlApi.labels | toJson }}
      annotations: {{ toJson .Values.controlApi.annotations }}
    spec:
      serviceAccountName: {{ .Release.Name | quote }}
      enableServiceLinks: false
      # The control API needs up to 30 s to delete the cluster of a run.
      terminationGracePeriodSeconds: 40
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      priorityClassName: {{ quote .Values.controlApi.priorityClassName }}
      nodeSelector: {{ toJson .Values.controlApi.nodeSelector }}
      tolerations: {{ toJson .Values.controlApi.tolerations }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: control-api
          image: {{ quote $image }}
          imagePullPolicy: {{ $policy }}
          args: [control-api]
          env:
            - { name: SKEP_RUNNER, value: kubernetes }
            - { name: SKEP_IMAGE, value: {{ quote $image }} }
            - { name: SKEP_KUBERNETES, value: {{ toJson $launcher | quote }} }
            - { name: SKEP_STATE_DIRECTORY, value: /data/state }
            - { name: SKEP_ADMIN_TOKEN_FILE, value: /secret/token }
            - { name: SKEP_NAME, value: "{{ .Release.Name }}.{{ .Release.Namespace }}.svc" }
            - { name: SKEP_LISTEN, value: "0.0.0.0:7700" }
            - { name: SKEP_LOCAL_LISTEN, value: "127.0.0.1:7701" }
            {{- if .Values.offline }}
            - { name: SKEP_OFFLINE, value: "1" }
            {{- end }}
          # There is no readiness probe. It would cut a busy control API off from all its nodes.
          startupProbe:
            httpGet: { scheme: HTTPS, port: 7700, path: /healthz }
            periodSeconds: 1
            failureThreshold: 600
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{ toJson .Values.controlApi.resources }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secret, mountPath: /secret, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: {{ .Release.Name | quote }} } }
        - { name: secret, secret: { secretName: {{ .Release.Name | quote }} } }
        - { name: tmp, emptyDir: {} }
