# docs/guides/kubernetes.md says which parts of this chart have run in a real Kubernetes cluster.

# Any setting of docs/reference/configuration.md, such as mini.s3g.region: eu-central-1. Put true, false and numbers in quotes.
settings: {}

# An existing secret with admin.key, secret.key, access-key, secret-key and sse-keys: docs/guides/kubernetes.md. Without
# a name, the chart creates one, and keeps it when you uninstall. Argo CD and `helm template` need an existing one.
keys:
  secret: ""

# Installs the store from the backup that the secret names: docs/guides/kubernetes.md.
restore:
  enabled: false
  options: [] # of "ozone backup restore", such as [--at, "2026-12-24 18:00"]; times are in UTC

# Buckets that a job creates at each installation and upgrade, such as {name: photos, versioning: true}. A bucket that
# you remove from this list stays in the store.
buckets: []

# Policy documents by name, as for "mc admin policy create". Each replaces the policy with its name.
policies: {}

# Users, such as {name: app, secretKeyRef: {name: app-s3, key: secret-key}, policies: [readwrite]}. The name is
# the access key, and the secret key comes from an existing secret. A user gets exactly the listed policies, and is
# disabled when you remove it from this list.
users: []

# Names by which clients reach S3, such as s3.example.com. With "*.s3.example.com" too, the name of a bucket
# can be part of the host name.
hosts: []

# The certificate for these names: an existing secret, or the issuer of cert-manager that creates it, such as
# {kind: ClusterIssuer, name: letsencrypt}. The ingress uses it. Without an ingress, the gateways do.
tls:
  secret: ""
  issuer: {}
  # An existing secret with the certificates of private authorities, which all pods trust besides the public ones.
  authorities: ""

# How S3 can be reached. LoadBalancer and NodePort open it to others.
service:
  type: ClusterIP
  annotations: {}

# Makes S3 available under the names in `hosts`, through the ingress controller of the cluster. For policies
# that depend on addresses or HTTPS, add the network of its pods to settings: mini.s3g.proxies.trusted.
ingress:
  enabled: false
  className: ""
  # For ingress-nginx: objects can be large, and are passed on at once.
  annotations:
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
    nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-read-timeout: "300"

# Three metadata servers keep the metadata. `pod` can have nodeSelector, tolerations, affinity and priorityClassName.
om:
  storage: 20Gi
  storageClass: "" # that of the cluster; this cannot be changed later
  resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}
  pod: {}
  # Stops the metadata servers and starts a pod with the volume of the first, to restore a backup: docs/guides/kubernetes.md.
  repair: false

# Datanodes keep three copies of all data. Local disks are best for them.
datanode:
  replicas: 3
  disks: [100Gi] # one volume for each size, in every datanode
  storageClass: ""
  resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}
  pod: {}

# Gateways serve S3 and the web console. They store nothing.
gateway:
  replicas: 2
  resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 2Gi}}
  pod: {}

# One pod with the complete store instead of a cluster, for tests and small installations. This cannot be changed later.
server:
  enabled: false
  storage: 100Gi
  storageClass: ""
  resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 4Gi}}
  pod: {}

# Additional backups of only the metadata of a cluster. To back up the objects, add backup-to and backup-password
# to the secret in `keys`: docs/guides/kubernetes.md.
backup:
  schedule: "" # such as "0 3 * * *"; empty: no backups
  keep: 14
  storage: 20Gi
  storageClass: ""

# How Prometheus finds the servers: annotations (prometheus.io/scrape), PodMonitor (for the operator) or none.
# Their metrics, with the names of buckets, can then be read without a token. A single server has them at the port
# of S3, so it cannot have both metrics and an ingress or another type of service.
metrics: none

# Other pods can reach only S3, and the metrics if they are published. This needs a network plugin that enforces it.
networkPolicy: true

# Where the image comes from. Until a release is published there, name your own. The secrets are those for the registry.
image:
  repository: ghcr.io/mini-ozone/mini-ozone
  tag: "" # that of the chart's version which runs as user 1000
  pullPolicy: IfNotPresent
  pullSecrets: []

# DoNotSchedule never starts two metadata servers or two datanodes on one node. ScheduleAnyway is for tests with
# too few nodes: one node may then hold all copies.
spread: DoNotSchedule

# Who the servers run as. On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Names begin with RELEASE-ozone, or only with RELEASE if that contains "ozone". This value replaces "ozone".
nameOverride: ""
# Replaces the whole prefix. The names cannot be changed later, because those of the volumes contain them.
fullnameOverride: ""

# The service account of all pods. They need no access to Kubernetes, and get no token.
serviceAccount:
  create: false
  name: ""
  annotations: {}

# Further labels of all objects.
commonLabels: {}
# Further labels of all pods.
podLabels: {}
# Further annotations of all pods.
podAnnotations: {}
# Further variables of all containers, such as {name: HTTPS_PROXY, value: "http://proxy:3128"}.
extraEnv: []
# Further volumes of all pods.
extraVolumes: []
# Where all containers mount these volumes.
extraVolumeMounts: []
