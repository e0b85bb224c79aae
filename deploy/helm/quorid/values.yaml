# docs/operations/kubernetes.md explains the tasks behind these values.

# Public URL for browsers and apps, such as https://id.example.org. Without it, there is no single sign-on.
url: ""
# Name of your organization on the login page. It applies at the first installation only.
siteName: ""

# Number of servers: 3 or 5.
replicas: 3

image:
  # There is no public image. Build one, and push it to your registry.
  repository: quorid
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Server settings by their key in docs/reference/configuration.md, such as `timing: wan` or `language: de`.
settings: {}
# Additional environment variables of the servers, in the format of a pod.
extraEnv: []

# Networks of your ingress controller or gateway. Only they can connect to the HTTP port and report a client's IP address.
# Required with `url`. For example: [10.244.0.0/16]
trustedProxies: []

# The Service behind the Ingress or HTTPRoute.
service:
  annotations: {}

# Created if there is a URL and the HTTPRoute is off.
ingress:
  enabled: true
  className: ""
  annotations: {}
  # Secret with the certificate for the URL. Default: the controller's own certificate.
  tlsSecret: ""

# Route of the Gateway API. The gateway terminates TLS.
httpRoute:
  enabled: false
  # For example: [{name: public, namespace: gateways, sectionName: https}]
  parentRefs: []

ldap:
  # Base DN, such as dc=example,dc=org. It turns LDAP on.
  base: ""
  # TLS Secret for clients that connect by a name in its certificate. Other clients need the cluster's ca.crt.
  tlsSecret: ""
  service:
    type: ClusterIP
    annotations: {}
    loadBalancerSourceRanges: []

# Each server keeps encrypted backups on its volume. A bucket protects them from the loss of all volumes.
backup:
  # Endpoint, bucket and folder, such as https://s3.example.org/backups/quorid.
  bucket: ""
  region: ""
  # ID of the access key, and a Secret that has its secret in `secret-key`.
  accessKey: ""
  existingSecret: ""
  # Instead of an access key: `web-identity` (see serviceAccount.annotations) or `instance`.
  role: ""
  # Public age keys for a new cluster. Default: a new key in the backup key Secret.
  recipients: []

# Starts from a backup if all volumes are empty. It uses the credentials of `backup`, and the backup key Secret.
restore:
  # URL of the bucket and folder.
  from: ""
  # Time or revision. Default: the latest point.
  until: ""
  # ID of the cluster, if the folder has backups of several.
  cluster: ""
  # Restores a copy for testing, which sends nothing to anyone and gets no Ingress or HTTPRoute.
  drill: false

email:
  # SMTP server, such as mail.example.org:587.
  host: ""
  from: ""
  # starttls or implicit.
  tls: starttls
  # Username, and a Secret that has the password or the OAuth client secret in `password`.
  username: ""
  existingSecret: ""
  # OAuth client credentials instead of a password, as Microsoft 365 requires.
  tokenUrl: ""
  clientId: ""
  scope: ""

# Runs `quorid apply` after each installation and upgrade. Generated client secrets go to the Secret NAME-client-secrets.
apply:
  # The file: --set-file apply.file=quorid.toml
  file: ""
  # Secret whose keys the file can name as `secret_file = "secrets/KEY"`.
  existingSecret: ""
  prune: false

# Names of Secrets that you manage. The operator waits for them, and never writes them.
# NAME is the release name, followed by -quorid unless it contains that word.
secrets:
  # Default: NAME-operator. It has ca.crt, admin.crt, admin.key, and optionally ca.key.
  admin: ""
  # Default: NAME-certificates. It has ca.crt, and POD.crt and POD.key for each server.
  certificates: ""
  # Default: NAME-backup-key. It has backup-key.txt.
  backupKey: ""

# Additional host names for the servers' certificates, such as that of a load balancer for LDAP or gRPC.
extraHosts: []
# ConfigMap with `ca.crt`, which replaces the image's public CAs for email, buckets, apps and identity providers.
trustedCAs: ""
clusterDomain: cluster.local

# These need the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s
# The rules cover every Quorid cluster that Prometheus scrapes, so enable them in one release.
prometheusRule:
  enabled: false
  labels: {}

networkPolicy:
  enabled: true
  # Peers that can reach the HTTP port, in the format of a NetworkPolicy. Default: all.
  proxies: []

serviceAccount:
  annotations: {}

# Kubernetes cannot change these after the installation.
storage:
  size: 10Gi
  className: ""

resources:
  requests: {cpu: 500m, memory: 256Mi}
  limits: {memory: 1Gi}

# `required` keeps the servers on separate nodes. Use `preferred` only for tests, such as on a single node.
podAntiAffinity: required
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
