# Gives each server a DNS name, by which the servers find each other. The name exists before the server is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "quorid.metadata" (list . "") | nindent 2 }}
    app.kubernetes.io/component: servers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "quorid.selector" . }}
  ports:
    - {name: clients, port: 7400}
    - {name: servers, port: 7401}
---
# One address for all servers that are ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "quorid.metadata" (list . "-clients") | nindent 2 }}
  {{- with (.Values.service).annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector: {{ include "quorid.selector" . }}
  ports:
    - {name: clients, port: 7400}
    - {name: http, port: 7480, targetPort: http}
{{- if .Values.ldap.base }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "quorid.metadata" (list . "-ldap") | nindent 2 }}
  {{- with .Values.ldap.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.ldap.service.type }}
  {{- if ne .Values.ldap.service.type "ClusterIP" }}
  # Brute-force protection needs the client's IP address.
  externalTrafficPolicy: Local
  {{- end }}
  {{- with .Values.ldap.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  selector: {{ include "quorid.selector" . }}
  ports:
    - {name: ldaps, port: 636, targetPort: ldaps}
    - {name: ldap, port: 389, targetPort: ldap}
{{- end }}
---
# Node maintenance stops one server at a time, because a majority must run.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "quorid.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "quorid.selector" . }}
{{- if .Values.networkPolicy.enabled }}
---
# Only servers can reach the port for servers. This needs a network plugin that enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "quorid.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ include "quorid.selector" . }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 7400
        {{- if .Values.ldap.base }}
        - port: 1636
        - port: 1389
        {{- end }}
    - ports:
        - port: 7480
      {{- with .Values.networkPolicy.proxies }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports:
        - port: 7401
      from:
        - podSelector:
            matchLabels: {{ include "quorid.selector" . }}
{{- end }}
