{{/* The release's name, unless that would not say what it is. */}}
{{- define "quorid.name" -}}
{{- $name := ternary .Release.Name (printf "%s-quorid" .Release.Name) (contains "quorid" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) -}}
{{- fail (printf "the name %s must start with a letter, and have at most 40 letters, digits and hyphens" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* Metadata of an object. Arguments: the root context, and a suffix for the name. */}}
{{- define "quorid.metadata" -}}
{{- $root := index . 0 -}}
name: {{ include "quorid.name" $root }}{{ index . 1 }}
namespace: {{ quote $root.Release.Namespace }}
labels:
  app.kubernetes.io/name: {{ include "quorid.name" $root }}
  app.kubernetes.io/instance: {{ quote $root.Release.Name }}
{{- end }}

{{/* Selects the servers. Existing StatefulSets have this selector, which Kubernetes cannot change. */}}
{{- define "quorid.selector" -}}
{app.kubernetes.io/name: {{ include "quorid.name" . }}}
{{- end }}

{{/* Changes with everything except the replicas. */}}
{{- define "quorid.valuesHash" -}}
{{ list .Chart.Version (omit .Values "replicas") | toJson | sha256sum | trunc 16 }}
{{- end }}

{{- define "quorid.domain" -}}
{{ include "quorid.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "quorid.publicHost" -}}
{{ (urlParse .Values.url).hostname }}
{{- end }}

{{- define "quorid.adminSecret" -}}
{{ .Values.secrets.admin | default (printf "%s-operator" (include "quorid.name" .)) }}
{{- end }}

{{- define "quorid.certificatesSecret" -}}
{{ .Values.secrets.certificates | default (printf "%s-certificates" (include "quorid.name" .)) }}
{{- end }}

{{- define "quorid.backupKeySecret" -}}
{{ .Values.secrets.backupKey | default (printf "%s-backup-key" (include "quorid.name" .)) }}
{{- end }}

{{- define "quorid.clientSecretsSecret" -}}
{{ include "quorid.name" . }}-client-secrets
{{- end }}

{{/* Quotes a user's text for `args` or `env`, where Kubernetes would expand $(NAME). */}}
{{- define "quorid.literal" -}}
{{ toString . | replace "$" "$$" | quote }}
{{- end }}

{{/* Fields that all pods share. */}}
{{- define "quorid.pod" -}}
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . | quote }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Fields that all containers share. */}}
{{- define "quorid.container" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{- define "quorid.clientResources" -}}
resources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {memory: 256Mi}
{{- end }}

{{/* A container that runs one command as the admin. Its pod needs "quorid.adminVolume". */}}
{{- define "quorid.client" -}}
{{- $name := include "quorid.name" . -}}
{{- $domain := include "quorid.domain" . -}}
{{ include "quorid.container" . }}
{{ include "quorid.clientResources" . }}
env:
  - name: QUORID_SERVERS
    value: {{ range until 3 }}{{ if . }},{{ end }}{{ $name }}-{{ . }}.{{ $domain }}:7400{{ end }}
  - {name: QUORID_CA, value: /etc/quorid/ca.crt}
  - {name: QUORID_CERT, value: /etc/quorid/admin.crt}
  - {name: QUORID_KEY, value: /etc/quorid/admin.key}
volumeMounts:
  - {name: admin, mountPath: /etc/quorid, readOnly: true}
{{- end }}

{{/* The admin's certificate, without the CA key. */}}
{{- define "quorid.adminVolume" -}}
- name: admin
  secret:
    secretName: {{ include "quorid.adminSecret" . }}
    defaultMode: 0440
    items:
      - {key: ca.crt, path: ca.crt}
      - {key: admin.crt, path: admin.crt}
      - {key: admin.key, path: admin.key}
{{- end }}

{{/* Flags for the credentials of the bucket. With an access key, the container needs the volume `bucket`. */}}
{{- define "quorid.bucketFlags" -}}
{{- with .Values.backup -}}
{{- if .role -}}
- --role={{ .role }}
{{- else if and .accessKey .existingSecret -}}
- {{ include "quorid.literal" (print "--access-key=" .accessKey) }}
- --secret-file=/etc/bucket/secret-key
{{- else -}}
{{- fail "a bucket needs backup.role, or backup.accessKey and backup.existingSecret" -}}
{{- end -}}
{{- with .region }}
- --region={{ . }}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Server settings as variables. A key of `settings` overrides the chart's choice. */}}
{{- define "quorid.settings" -}}
{{- $name := include "quorid.name" . -}}
{{- $domain := include "quorid.domain" . -}}
{{- $initial := list -}}
{{- range until 3 -}}
{{- $initial = append $initial (printf "%[1]s-%[2]d=%[1]s-%[2]d.%[3]s:7401,%[1]s-%[2]d.%[3]s:7400" $name . $domain) -}}
{{- end -}}
{{- /* Nothing here depends on the replicas, so scaling restarts no pod. */ -}}
{{- $all := dict
  "initial_servers" (join ";" $initial)
  "join_if_unlisted" "true"
  "client_address" (printf "$(QUORID_NAME).%s:7400" $domain)
  "peer_address" (printf "$(QUORID_NAME).%s:7401" $domain)
  "data_dir" "/var/lib/quorid/data"
  "tls_ca" "/etc/quorid/ca.crt"
  "tls_cert" "/etc/quorid/$(QUORID_NAME).crt"
  "tls_key" "/etc/quorid/$(QUORID_NAME).key"
  "client_listen" "[::]:7400"
  "peer_listen" "[::]:7401"
  "http_listen" "[::]:7480"
  "shutdown_delay_ms" "5000"
  "log_format" "json"
-}}
{{- if .Values.trustedProxies -}}
{{- $_ := set $all "http_proxies" (join "," .Values.trustedProxies) -}}
{{- else if .Values.url -}}
{{- fail "url needs trustedProxies: the networks of your ingress controller or gateway, such as [10.244.0.0/16]" -}}
{{- end -}}
{{- with .Values.url }}{{ $_ := set $all "fallback_url" . }}{{ end -}}
{{- with .Values.ldap.base -}}
{{- $_ := set $all "ldap_base" . -}}
{{- $_ := set $all "ldap_listen" "[::]:1636,[::]:1389" -}}
{{- end -}}
{{- if .Values.ldap.tlsSecret -}}
{{- $_ := set $all "tls_public_cert" "/etc/public/tls.crt" -}}
{{- $_ := set $all "tls_public_key" "/etc/public/tls.key" -}}
{{- end -}}
{{- include "quorid.flatten" (list $all "" .Values.settings) -}}
- name: QUORID_NAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
{{- range $key, $value := $all }}
- name: QUORID_{{ upper $key }}
  value: {{ quote $value }}
{{- end }}
{{- if .Values.trustedCAs }}
- {name: SSL_CERT_FILE, value: /etc/trusted/ca.crt}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Copies nested or dotted settings into a flat map of texts. Arguments: that map, a prefix, and the settings. */}}
{{- define "quorid.flatten" -}}
{{- $flat := index . 0 -}}
{{- $prefix := index . 1 -}}
{{- range $key, $value := index . 2 -}}
{{- $key = print $prefix (replace "." "_" $key) -}}
{{- if kindIs "map" $value -}}
{{- include "quorid.flatten" (list $flat (print $key "_") $value) -}}
{{- else if kindIs "slice" $value -}}
{{- $_ := set $flat $key (join "," $value) -}}
{{- else if kindIs "float64" $value -}}
{{- /* YAML numbers are floats, which would be printed as 1e+06. */ -}}
{{- $_ := set $flat $key (int64 $value | toString) -}}
{{- else if not (kindIs "invalid" $value) -}}
{{- $_ := set $flat $key (toString $value) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "quorid.serverMounts" -}}
- {name: data, mountPath: /var/lib/quorid}
- {name: certificates, mountPath: /etc/quorid, readOnly: true}
{{- if .Values.ldap.tlsSecret }}
- {name: public, mountPath: /etc/public, readOnly: true}
{{- end }}
{{- if .Values.trustedCAs }}
- {name: trusted, mountPath: /etc/trusted, readOnly: true}
{{- end }}
{{- end }}
