# docs/kubernetes.md is the manual of this chart.

# The number of brokers: three or more, or one for development. Broker ids start at 0, and the first three brokers are
# also the controllers. Before you lower this number, move all partitions off the brokers that will be removed.
# `replicaCount` is an alternative name for this value.
replicas: 3

# The Kubernetes objects are named after the Helm release, or RELEASE-nameOverride or fullnameOverride if you set one.
# Never change the name after installation: under another name, the cluster gets new, empty volumes.
nameOverride: ""
fullnameOverride: ""

image:
  # The registry host, which is prepended to the repository.
  registry: ""
  repository: highwater
  # Defaults to the chart's version. The images with and without "-minimal" both work.
  tag: ""
  # An image digest, such as sha256:…. If set, the digest overrides the tag.
  digest: ""
  pullPolicy: ""
  # Entries of the top-level value `imagePullSecrets` are added to this list.
  pullSecrets: []

# Broker settings, with Kafka's configuration keys. Changing a setting causes a rolling restart of the pods.
# Put numbers with more than 15 digits in quotes.
# With one broker, the replication factors and the minimum of in-sync replicas are lowered to 1.
config:
  default.replication.factor: 3
  # This value applies only when the cluster is created. Afterwards, change it with `highwater configs`.
  min.insync.replicas: 2
  offsets.topic.replication.factor: 3
  transaction.state.log.replication.factor: 3
  share.coordinator.state.topic.replication.factor: 3

# Additional environment variables, in the format of a container's `env`. A setting in `config` can refer to a variable
# as ${env:NAME}. Entries of `extraEnvVars` are added to this list.
env: []

# By default, the cluster id is derived from the namespace and the cluster's name, so it stays the same across upgrades
# and reinstalls. Never change the cluster id: the volumes work only with the id that they were formatted with.
clusterId: ""
clusterDomain: cluster.local

# Kubernetes does not allow these storage values to be changed after installation.
storage:
  size: 20Gi
  # If empty, the default StorageClass is used.
  className: ""

# The broker derives its memory budgets from this memory limit. The page cache counts towards that limit too.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# Set this to null, or add `enabled: false`, if your platform assigns the user and group ids itself.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000

# Additional securityContext fields for the broker's container, which has a read-only root file system and no
# capabilities.
securityContext: {}

spread:
  # Whether two controllers may share a machine. All pods prefer the machine with the fewest brokers.
  #   Strict: never. Use this in production.
  #   DoNotSchedule: only while Kubernetes has fewer than three machines, counting drained and tainted ones.
  #   ScheduleAnyway: yes, if the scheduler finds no better place.
  #   Auto: ScheduleAnyway, but an installed cluster keeps DoNotSchedule unless its controllers share a machine.
  nodes: Auto
  # How strictly all pods are spread evenly over zones: DoNotSchedule or ScheduleAnyway. With DoNotSchedule, nodes
  # without a zone get no pod.
  zones: ScheduleAnyway

# The following values are copied to the pod fields of the same names, in addition to what the chart sets there.
nodeSelector: {}
tolerations: []
affinity: {}
# A zone constraint in this list replaces the chart's zone constraint if both have the same whenUnsatisfiable.
topologySpreadConstraints: []
priorityClassName: ""
schedulerName: ""
runtimeClassName: ""
# Allows 30 s for the controlled shutdown to move partition leadership, plus time to flush the logs.
terminationGracePeriodSeconds: 120
initContainers: []
# Entries of `extraVolumes` and `extraVolumeMounts` are added to these two lists.
volumes: []
volumeMounts: []

# More containers in each pod.
sidecars: []
podLabels: {}
podAnnotations: {}
# Labels and annotations for every object that the chart creates. The pods get the labels too.
commonLabels: {}
commonAnnotations: {}

# Each probe accepts initialDelaySeconds, periodSeconds, timeoutSeconds and failureThreshold.
livenessProbe: {}
readinessProbe: {}

serviceAccount:
  create: false
  # If empty, the pods use the namespace's default ServiceAccount or, with `create`, one named after the cluster.
  name: ""
  annotations: {}
  # The broker itself needs no ServiceAccount token.
  automount: false

# By default, broker.rack is the zone of the pod's node. That requires Kubernetes to copy the zone label to pods, which
# it does from 1.35 on, or with the feature gate PodTopologyLabelsAdmission. Otherwise, list the zone of each broker's
# volume here, in the order of the broker ids.
racks: []

# How long a broker must have been caught up before its pod becomes ready. Rolling updates and evictions both wait for
# readiness, so this delay lets the pod's old address expire from DNS caches. A single-broker cluster does not wait.
minReadySeconds: 30

updateStrategy:
  # With OnDelete, an upgrade restarts no pod, and you delete the pods yourself, in the order that you choose.
  type: RollingUpdate

# The PodDisruptionBudget, which lets one pod be evicted at a time.
pdb:
  create: true

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager makes it. It turns TLS on for every listener.
  secret: ""
  # The key in that Secret that holds both the private key and the certificate, such as tls-combined.pem. If it is set,
  # the brokers reload a renewed certificate while they run. Otherwise they have to be restarted.
  combined: ""
  # A ConfigMap or a Secret with the CA certificates that the brokers trust, instead of ca.crt in tls.secret. It can
  # hold both the old and the new CA during a CA rotation. The brokers reload changes without a restart.
  trust:
    configMap: ""
    secret: ""
    # The key in that ConfigMap or Secret that holds the CA certificates. Defaults to ca.crt.
    key: ""

sasl:
  # A Secret with a JAAS file under the name jaas.conf. It turns SASL on for every listener. The HTTP port and the schema
  # registry then get random logins, in the Secrets NAME-http-login and NAME-registry-login, unless you set your own.
  secret: ""
  mechanism: SCRAM-SHA-512

# The schema registry, which every broker then serves on port 8081 of the bootstrap Service.
schemaRegistry:
  enabled: false

# The bootstrap Service for clients inside the Kubernetes cluster.
service:
  port: 9092
  annotations: {}

# A NetworkPolicy that allows only Highwater's own pods to reach the controller port, 9093. The policy allows traffic to
# all other ports, even if another NetworkPolicy would block it.
networkPolicy:
  enabled: false
  # The sources that may reach the ports other than 9093, as in a NetworkPolicy's `from`. If empty, all sources may.
  from: []

# A Service for each broker, for clients outside the cluster. "{id}" stands for the broker's id in host and annotations.
external:
  # NodePort or LoadBalancer. If empty, no external Services are created.
  type: ""
  # The advertised host. For NodePort it defaults to the address of the pod's node. A LoadBalancer needs a name
  # for each broker, such as "kafka-{id}.example.org", with port 9094.
  host: ""
  # With NodePort, the port of broker 0. The other brokers use the ports that follow it.
  firstNodePort: 30094
  annotations: {}

# A PodMonitor for the Prometheus Operator. If it is disabled, the pods get prometheus.io/* annotations instead.
# The PodMonitor uses the login that the chart creates with sasl.secret. Annotations cannot carry a login.
podMonitor:
  enabled: false
  labels: {}
  # Additional fields for the PodMonitor's endpoint, such as tlsConfig, or basicAuth for an http.password of your own.
  endpoint: {}
