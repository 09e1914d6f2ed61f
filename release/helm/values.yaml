# This chart is untested in a real Kubernetes cluster.

# Any setting of docs/configuration.md, such as mini.s3g.region: eu-central-1. Put true, false and numbers in quotes.
settings: {}

# An existing secret with admin.key, secret.key, access-key, secret-key and sse-keys: docs/kubernetes.md. Without
# a name, the chart creates one, and keeps it when you uninstall. Argo CD and `helm template` need an existing
# one: they would create new keys each time.
keys:
  secret: ""

# Buckets that each installation and upgrade creates, such as {name: photos, versioning: true}. What you remove
# from buckets, policies or users stays in the store.
buckets: []

# Policy documents by name, as for "mc admin policy create". Each replaces the policy with its name.
policies: {}

# Users, such as {name: app, secretKeyRef: {name: app-s3, key: secret-key}, policies: [readwrite]}. The name is
# the access key, and the secret key comes from an existing secret.
users: []

# Names by which clients reach S3, such as s3.example.com. With "*.s3.example.com" too, the name of a bucket
# can be part of the host name.
hosts: []

# The certificate for these names: an existing secret, or the issuer of cert-manager that creates it, such as
# {kind: ClusterIssuer, name: letsencrypt}. The ingress uses it. Without an ingress, the gateways do.
tls:
  secret: ""
  issuer: {}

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
  # Stops the metadata servers and starts a pod with the volume of the first, to restore a backup: docs/kubernetes.md.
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

# One pod with the complete store instead of a cluster, for tests and small installations.
server:
  enabled: false
  storage: 100Gi
  storageClass: ""
  resources: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 4Gi}}
  pod: {}

# Additional backups of only the metadata of a cluster. To back up the objects, add backup-to and backup-password
# to the secret in `keys`: docs/kubernetes.md.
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

# Servers of a kind are spread over zones and machines as far as possible. DoNotSchedule never starts two of
# them on one machine.
spread: ScheduleAnyway

# Who the servers run as. On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
