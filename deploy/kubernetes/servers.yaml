# Generated from deploy/helm/quorid by deploy/helm/generate.sh. Change it with patches in kustomization.yaml.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorid
  namespace: "quorid"
  labels:
    app.kubernetes.io/name: quorid
    app.kubernetes.io/instance: "quorid"
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorid
  namespace: "quorid"
  labels:
    app.kubernetes.io/name: quorid
    app.kubernetes.io/instance: "quorid"
  annotations:
    checksum/values: "dc574725e19754fb"
spec:
  replicas: 3
  serviceName: quorid
  # Start all pods at once, because a server is only ready after the cluster has formed.
  podManagementPolicy: Parallel
  # Pause in an upgrade, before the next server is restarted. Older versions of Kubernetes skip it with `Parallel`, which
  # is safe: a server is only ready once it has caught up.
  minReadySeconds: 15
  selector:
    matchLabels: {app.kubernetes.io/name: quorid}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorid
        app.kubernetes.io/instance: "quorid"
    spec:
      serviceAccountName: quorid
      automountServiceAccountToken: false
      # A server stops within its shutdown delay plus 10 s.
      terminationGracePeriodSeconds: 30
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: quorid}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: quorid}
      containers:
        - name: quorid
          image: quorid:0.6.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: QUORID_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: QUORID_CLIENT_ADDRESS
              value: "$(QUORID_NAME).quorid.quorid.svc:7400"
            - name: QUORID_CLIENT_LISTEN
              value: "[::]:7400"
            - name: QUORID_DATA_DIR
              value: "/var/lib/quorid/data"
            - name: QUORID_HTTP_LISTEN
              value: "[::]:7480"
            - name: QUORID_INITIAL_SERVERS
              value: "quorid-0=quorid-0.quorid.quorid.svc:7401,quorid-0.quorid.quorid.svc:7400;quorid-1=quorid-1.quorid.quorid.svc:7401,quorid-1.quorid.quorid.svc:7400;quorid-2=quorid-2.quorid.quorid.svc:7401,quorid-2.quorid.quorid.svc:7400"
            - name: QUORID_JOIN_IF_UNLISTED
              value: "true"
            - name: QUORID_LOG_FORMAT
              value: "json"
            - name: QUORID_PEER_ADDRESS
              value: "$(QUORID_NAME).quorid.quorid.svc:7401"
            - name: QUORID_PEER_LISTEN
              value: "[::]:7401"
            - name: QUORID_SHUTDOWN_DELAY_MS
              value: "5000"
            - name: QUORID_TLS_CA
              value: "/etc/quorid/ca.crt"
            - name: QUORID_TLS_CERT
              value: "/etc/quorid/$(QUORID_NAME).crt"
            - name: QUORID_TLS_KEY
              value: "/etc/quorid/$(QUORID_NAME).key"
          ports:
            - {name: clients, containerPort: 7400}
            - {name: servers, containerPort: 7401}
            - {name: http, containerPort: 7480}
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
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 256Mi
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorid}
            - {name: certificates, mountPath: /etc/quorid, readOnly: true}
      volumes:
        # The whole Secret is mounted, because Kubernetes does not update a subPath.
        - name: certificates
          secret: {secretName: quorid-certificates, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
