{{- $name := include "quorid.name" . -}}
{{- $hasBucketSecret := and .Values.backup.existingSecret (not .Values.backup.role) -}}
{{- $hash := include "quorid.valuesHash" . -}}
{{- /* Kubernetes would stop two surplus pods and restart a third at once. Without a cluster, `lookup` finds nothing. */ -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if and (gt (int .spec.replicas) (int $.Values.replicas)) (ne (dig "metadata" "annotations" "checksum/values" "" .) $hash) -}}
{{- fail (printf "scale down in an upgrade that changes nothing else; for now, keep replicas at %d" (int .spec.replicas)) -}}
{{- end -}}
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "quorid.metadata" (list . "") | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "quorid.metadata" (list . "") | nindent 2 }}
  annotations:
    checksum/values: {{ quote $hash }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}
  # Start all pods at once, because a server is only ready after the cluster has formed.
  podManagementPolicy: Parallel
  # Pause in an upgrade, before the next server is restarted. Older versions of Kubernetes skip it with `Parallel`, which
  # is safe: a server is only ready once it has caught up.
  minReadySeconds: 15
  selector:
    matchLabels: {{ include "quorid.selector" . }}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ $name }}
        app.kubernetes.io/instance: {{ quote .Release.Name }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: false
      # A server stops within its shutdown delay plus 10 s.
      terminationGracePeriodSeconds: 30
      {{- include "quorid.pod" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.podAntiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ include "quorid.selector" . }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ include "quorid.selector" . }}
          {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "quorid.selector" . }}
      {{- if .Values.restore.from }}
      initContainers:
        - name: restore
          {{- include "quorid.container" . | nindent 10 }}
          args:
            - platform
            - restore
            - {{ include "quorid.literal" .Values.restore.from }}
            - --identity=/etc/backup-key/backup-key.txt
            {{- include "quorid.bucketFlags" . | nindent 12 }}
            {{- with .Values.restore.until }}
            - --until={{ if kindIs "string" . }}{{ . }}{{ else }}{{ int64 . }}{{ end }}
            {{- end }}
            {{- with .Values.restore.cluster }}
            - --cluster={{ . }}
            {{- end }}
            {{- if .Values.restore.drill }}
            - --drill
            {{- end }}
          env: {{- include "quorid.settings" . | nindent 12 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "quorid.serverMounts" . | nindent 12 }}
            - {name: backup-key, mountPath: /etc/backup-key, readOnly: true}
            {{- if $hasBucketSecret }}
            - {name: bucket, mountPath: /etc/bucket, readOnly: true}
            {{- end }}
      {{- end }}
      containers:
        - name: quorid
          {{- include "quorid.container" . | nindent 10 }}
          env: {{- include "quorid.settings" . | nindent 12 }}
          ports:
            - {name: clients, containerPort: 7400}
            - {name: servers, containerPort: 7401}
            - {name: http, containerPort: 7480}
            {{- if .Values.ldap.base }}
            - {name: ldaps, containerPort: 1636}
            - {name: ldap, containerPort: 1389}
            {{- end }}
          livenessProbe:
            httpGet: {path: /healthz, port: clients, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # GKE's ingress copies this probe only if it has the port and scheme of the Ingress.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts: {{- include "quorid.serverMounts" . | nindent 12 }}
      volumes:
        # The whole Secret is mounted, because Kubernetes does not update a subPath.
        - name: certificates
          secret: {secretName: {{ include "quorid.certificatesSecret" . }}, defaultMode: 0440}
        {{- with .Values.ldap.tlsSecret }}
        - name: public
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.trustedCAs }}
        - name: trusted
          configMap: {name: {{ . }}}
        {{- end }}
        {{- if .Values.restore.from }}
        # Optional, so that pods still start after the key has been removed from Kubernetes.
        - name: backup-key
          secret: {secretName: {{ include "quorid.backupKeySecret" . }}, defaultMode: 0440, optional: true}
        {{- if $hasBucketSecret }}
        - name: bucket
          secret: {secretName: {{ .Values.backup.existingSecret }}, defaultMode: 0440}
        {{- end }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
