# Generated from deploy/helm/quorid by deploy/helm/generate.sh. Change it with patches in kustomization.yaml.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorid-operator
  namespace: "quorid"
  labels:
    app.kubernetes.io/name: quorid
    app.kubernetes.io/instance: "quorid"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorid-operator
  namespace: "quorid"
  labels:
    app.kubernetes.io/name: quorid
    app.kubernetes.io/instance: "quorid"
rules:
  # Kubernetes cannot limit `create` to names.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [quorid-operator, quorid-certificates]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [quorid-backup-key]
    verbs: [get]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [quorid]
    verbs: [get]
  # Only the volumes of the servers that scaling removes.
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: [data-quorid-3, data-quorid-4]
    verbs: [delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorid-operator
  namespace: "quorid"
  labels:
    app.kubernetes.io/name: quorid
    app.kubernetes.io/instance: "quorid"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorid-operator}
subjects:
  - {kind: ServiceAccount, name: quorid-operator, namespace: "quorid"}
---
# The operator creates the certificates, sets up the cluster, and keeps its members equal to the pods.
# Admins run their commands in its pod: kubectl exec deploy/quorid-operator -- /quorid doctor
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorid-operator
  namespace: "quorid"
  labels:
    app.kubernetes.io/name: quorid
    app.kubernetes.io/instance: "quorid"
spec:
  replicas: 1
  strategy:
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: quorid-operator}
  template:
    metadata:
      labels: {app.kubernetes.io/name: quorid-operator}
    spec:
      serviceAccountName: quorid-operator
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: quorid
          image: quorid:0.6.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          args:
            - platform
            - kubernetes
            - quorid
            - --domain=quorid.quorid.svc
            - --admin-secret=quorid-operator
            - --server-secret=quorid-certificates
            - --backup-key-secret=quorid-backup-key
            - --host=quorid-clients.quorid.svc
            - --host=quorid-clients.quorid.svc.cluster.local
            - --host=quorid-ldap.quorid.svc
            - --host=quorid-ldap.quorid.svc.cluster.local
          readinessProbe:
            exec:
              command: [/quorid, platform, wait, --timeout=4s]
            periodSeconds: 10
            timeoutSeconds: 5
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: home, mountPath: /home/quorid}
      volumes:
        - name: home
          emptyDir: {medium: Memory, sizeLimit: 16Mi}
