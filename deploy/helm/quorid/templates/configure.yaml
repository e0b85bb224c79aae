{{- /* Runs the commands of the manual in turn, once the cluster is set up. */ -}}
{{- define "quorid.configurePod" -}}
{{- $hasBucket := and .Values.backup.bucket (not .Values.restore.drill) -}}
{{- $hasBucketSecret := and $hasBucket (not .Values.backup.role) -}}
restartPolicy: Never
serviceAccountName: {{ include "quorid.name" . }}-configure
{{ include "quorid.pod" . }}
initContainers:
  # The servers test the bucket, and may need new CAs or a new role for that.
  - name: wait
    args:
      - platform
      - wait
      - --timeout=1h
      - --statefulset={{ include "quorid.name" . }}
      - --values-hash={{ include "quorid.valuesHash" . }}
      {{- if .Values.url }}
      - --sso
      {{- end }}
    {{- include "quorid.client" . | nindent 4 }}
  {{- if $hasBucket }}
  - name: backup
    args:
      - backup
      - set
      - {{ include "quorid.literal" (print "--bucket=" .Values.backup.bucket) }}
      {{- include "quorid.bucketFlags" . | nindent 6 }}
    {{- include "quorid.client" . | nindent 4 }}
      {{- if $hasBucketSecret }}
      - {name: bucket, mountPath: /etc/bucket, readOnly: true}
      {{- end }}
  {{- end }}
  {{- with .Values.email }}
  {{- if .host }}
  - name: email
    args:
      - email
      - set
      - --no-test
      - --host={{ .host }}
      - {{ include "quorid.literal" (print "--from=" (required "email.host needs email.from" .from)) }}
      - --tls={{ .tls }}
      - {{ include "quorid.literal" (print "--mail-user=" .username) }}
      {{- if .tokenUrl }}
      - {{ include "quorid.literal" (print "--token-url=" .tokenUrl) }}
      - {{ include "quorid.literal" (print "--client-id=" (required "email.tokenUrl needs email.clientId" .clientId)) }}
      - {{ include "quorid.literal" (print "--scope=" .scope) }}
      {{- else }}
      - --token-url=
      {{- end }}
      {{- if .username }}
      - --secret-file=/etc/email/password
      {{- end }}
    {{- include "quorid.client" $ | nindent 4 }}
      {{- if .username }}
      - {name: email, mountPath: /etc/email, readOnly: true}
      {{- end }}
  {{- end }}
  {{- end }}
containers:
  {{- if .Values.apply.file }}
  - name: apply
    args:
      - platform
      - apply
      - /etc/apply/quorid.toml
      - --secret={{ include "quorid.clientSecretsSecret" . }}
      {{- if .Values.apply.prune }}
      - --prune
      {{- end }}
    {{- include "quorid.client" . | nindent 4 }}
      - {name: file, mountPath: /etc/apply/quorid.toml, subPath: quorid.toml, readOnly: true}
      {{- if .Values.apply.existingSecret }}
      - {name: secrets, mountPath: /etc/apply/secrets, readOnly: true}
      {{- end }}
  {{- else }}
  - name: done
    args: [platform, wait]
    {{- include "quorid.client" . | nindent 4 }}
  {{- end }}
volumes:
  {{- include "quorid.adminVolume" . | nindent 2 }}
  {{- if $hasBucketSecret }}
  - name: bucket
    secret: {secretName: {{ .Values.backup.existingSecret }}, defaultMode: 0440}
  {{- end }}
  {{- if and .Values.email.host .Values.email.username }}
  - name: email
    secret: {secretName: {{ required "email.username needs email.existingSecret" .Values.email.existingSecret }}, defaultMode: 0440}
  {{- end }}
  {{- if .Values.apply.file }}
  - name: file
    configMap: {name: {{ include "quorid.name" . }}-apply}
  {{- with .Values.apply.existingSecret }}
  - name: secrets
    secret: {secretName: {{ . }}, defaultMode: 0440}
  {{- end }}
  {{- end }}
{{- end -}}

{{- if and (or .Values.backup.bucket .Values.email.host) (not .Values.url) }}{{ fail "backup.bucket and email.host need url" }}{{ end -}}
{{- $pod := include "quorid.configurePod" . -}}
{{- /* Kubernetes cannot change a Job, so a changed one gets a new name. This also suits tools that ignore hooks. */ -}}
{{- $hash := sha256sum $pod | trunc 8 -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "quorid.metadata" (list . (print "-configure-" $hash)) | nindent 2 }}
    app.kubernetes.io/component: configure
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 3600
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {app.kubernetes.io/name: {{ include "quorid.name" . }}-configure}
    spec: {{- $pod | nindent 6 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "quorid.metadata" (list . "-configure") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "quorid.metadata" (list . "-configure") | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ include "quorid.name" . }}]
    verbs: [get]
  {{- if .Values.apply.file }}
  # Kubernetes cannot limit `create` to names.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "quorid.clientSecretsSecret" . }}]
    verbs: [get, patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "quorid.metadata" (list . "-configure") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "quorid.name" . }}-configure}
subjects:
  - {kind: ServiceAccount, name: {{ include "quorid.name" . }}-configure, namespace: {{ quote .Release.Namespace }}}
{{- with .Values.apply.file }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quorid.metadata" (list $ "-apply") | nindent 2 }}
data:
  quorid.toml: {{ toJson . }}
{{- end }}
