image:
  # A released chart names its image. If this is empty, build the image, push it to your registry, and name it here.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Each pod is one machine of the cluster. Three survive the loss of one. You can change the number with `helm upgrade`.
# Before Helm lowers it, a Job moves all copies and votes off the last pods. `kubectl scale` and `helm rollback` do not run that Job.
replicas: 3

# The volumes of each pod. They stay after `helm uninstall`. The manual's page on Kubernetes says how they grow.
disks:
  count: 1
  size: 100Gi
  # Default: that of the Kubernetes cluster. Local disks are best, because Ashlar replicates the data itself.
  storageClass: ""

secrets:
  # A Secret with the keys cluster-secret (32 characters or more), access-key and secret-key.
  # Without one, the chart generates a Secret, and keeps it across upgrades and uninstalls.
  # Tools that only render the chart, such as Argo CD, cannot keep it. There it is immutable, so that a second
  # rendering is refused: name that Secret, or your own, here.
  existingSecret: ""
  # The first S3 key. Default: random.
  accessKey: ""
  secretKey: ""

encryption:
  # A Secret whose key root-key is from `ashlar root-key new`. Set it at the installation: only new volumes are encrypted.
  # The chart never generates this Secret. Keep a copy outside of Kubernetes, and run `ashlar cluster recovery-key`.
  rootKeySecret: ""
  # For a rotation: that Secret also has the previous key, as old-root-key.
  rotate: false
  # Declares that the storage class encrypts the volumes.
  disksAreEncrypted: false

# Buckets to create.
buckets: []

# Buckets, their settings and keys, in the format of `ashlar apply`. Each pod applies them when it starts.
setup: {}

s3:
  # The public URL, such as that of an Ingress. Shared links and printed settings use it.
  url: ""
  # Let clients read public objects without a key.
  allowPublic: false
  # Accept plain HTTP beside HTTPS, on the same port.
  allowHttp: true
  # A Secret of the type kubernetes.io/tls for HTTPS. Default: a certificate from Ashlar's own CA.
  tlsSecret: ""
  # The name that clients use. Default: that of the Service.
  domain: ""
  # Address ranges of an ingress controller, whose forwarded headers count.
  trustedProxies: []
  service:
    type: ClusterIP
    port: 7480
    annotations: {}

console:
  # The public URL of the console, for sign-in links and single sign-on. With it, the console gets a Service on the port 7490.
  url: ""

ingress:
  # An Ingress for the hosts of s3.url and console.url. Set s3.trustedProxies too.
  # If s3.domain is the host of s3.url, the Ingress also serves BUCKET.HOST.
  enabled: false
  # Default: that of the Kubernetes cluster.
  className: ""
  # A Secret of the type kubernetes.io/tls for all hosts. Default: the certificate of the ingress controller.
  tlsSecret: ""
  # For the Ingress, and for the Services behind it. They override those that the chart sets for Traefik and ingress-nginx.
  annotations: {}
  serviceAnnotations: {}

websites:
  # Serve the websites of buckets on the port 8080 of the S3 Service. It also lets S3 clients read public objects without a key.
  enabled: false
  # Websites are at BUCKET.DOMAIN, or at the name of their bucket. Default: s3.domain.
  domain: ""
  # Their public URL behind an Ingress, as in https://BUCKET.example.net. It sets the domain.
  url: ""
  # Host names that are never a website, such as that of the console.
  exclude: []

monitoring:
  # For the Prometheus Operator: a Secret whose key ashlar.pem is from `ashlar login --role metrics --save`.
  # With it, the chart makes a ScrapeConfig and a PrometheusRule.
  loginSecret: ""
  # Labels by which your Prometheus selects these two.
  labels: {}
  # A ConfigMap with the dashboard, which Grafana's sidecar loads.
  dashboard: false

# A CronJob for `ashlar export`.
export:
  # In the format of cron, such as "0 3 * * *". Default: no CronJob.
  schedule: ""
  # The target: either a bucket, as https://HOST/BUCKET[/PREFIX], or the name of a PersistentVolumeClaim.
  url: ""
  claim: ""
  # A Secret with access-key and secret-key for that bucket. All its keys are files in /etc/ashlar/job.
  secret: ""
  # More flags, such as [--keep=90d, --keys, --age-identity=/etc/ashlar/job/export.key].
  args: []

# A CronJob for `ashlar cluster drill`.
drill:
  schedule: ""
  # A Secret whose key recovery-key is from `ashlar cluster recovery-key`.
  secret: ""
  args: []

# Only for restoring or repairing metadata: an image with a statically linked /bin/busybox, such as busybox:musl.
# A pod that starts with this value has a shell, and runs no server until `kubectl exec POD -- start-server [FLAGS]`.
rescueImage: ""

# The resources of the pods of all Jobs.
jobResources: {}

# The volume for temporary files in /tmp, such as {ephemeral: {volumeClaimTemplate: ...}}. Default: an emptyDir.
# A drill needs twice the size of the metadata there.
scratchVolume: {}

# How long a pod still serves after Kubernetes has begun to take it out of the Service. It needs Kubernetes 1.30.
stopDelaySeconds: 5

# How long a pod that is restarted or evicted keeps running while another pod is down, or lacks a volume, its copies or
# its vote. With 0, such a pod is not ready instead: it gets no traffic, and holds back evictions, but no rollout.
stopWaitSeconds: 604800

# required: no two pods on one Kubernetes node. preferred: they may share one, and then fail together.
antiAffinity: required
topologyKey: kubernetes.io/hostname

# Lets a drain of Kubernetes nodes evict one pod at a time. While a new volume lacks its copies or its vote, that pod waits.
podDisruptionBudget: true

resources:
  requests:
    cpu: 250m
    memory: 512Mi

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # Otherwise each start would visit every block file, and open private keys to the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# More flags of `ashlar server`, and more variables, such as the secrets that `setup` names.
extraArgs: []
extraEnv: []

clusterDomain: cluster.local
nodeSelector: {}
tolerations: []
podAnnotations: {}
priorityClassName: ""
