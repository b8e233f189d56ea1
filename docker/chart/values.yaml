# docs/kubernetes.md is the manual of this chart.

# Brokers, with the ids 0, 1, 2 and so on: three or more, or one for development. The first three are also the
# controllers. Drain a broker before you lower this. If you set `replicaCount`, that counts in its place.
replicas: 3

# The name of the cluster's objects is the release's, or RELEASE-nameOverride, or fullnameOverride.
# Never change it: under another name the cluster gets new, empty volumes.
nameOverride: ""
fullnameOverride: ""

image:
  # Goes before the repository.
  registry: ""
  repository: highwater
  # The chart's version if empty. The images with and without "-minimal" both work.
  tag: ""
  # Such as sha256:…, which then decides in place of the tag.
  digest: ""
  pullPolicy: ""
  # `imagePullSecrets` at the top adds to these.
  pullSecrets: []

# Settings under Kafka's keys. A change restarts the pods, one at a time. Quote numbers of more than 15 digits.
# With one broker, the replication factors and the minimum of in-sync replicas are lowered to 1.
config:
  default.replication.factor: 3
  # Counts only in a new cluster. Later, change it with `highwater configs`.
  min.insync.replicas: 2
  offsets.topic.replication.factor: 3
  transaction.state.log.replication.factor: 3
  share.coordinator.state.topic.replication.factor: 3

# More variables, in the form of a container's `env`. A setting can use one as ${env:NAME}. `extraEnvVars` adds to it.
env: []

# If empty, it is made of the namespace and the cluster's name, so it stays the same in every upgrade and reinstall.
# Never change it: the volumes belong to one id.
clusterId: ""
clusterDomain: cluster.local

# Kubernetes allows no change of these after the install.
storage:
  size: 20Gi
  # The default class if empty.
  className: ""

# The broker derives its budgets from the memory limit. The page cache counts towards that limit too.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# Set this to null, or add `enabled: false`, where the platform assigns user and group.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000

# More fields for the broker's container, which has a read-only root and no capabilities.
securityContext: {}

spread:
  # Whether two controllers may share a machine. All pods prefer the machine with the fewest brokers.
  #   Strict: never. For production.
  #   DoNotSchedule: only while Kubernetes has fewer than three machines, counting drained and tainted ones.
  #   ScheduleAnyway: yes. For one or two workers beside a tainted control plane.
  nodes: DoNotSchedule
  # How strictly all pods are spread evenly over zones: DoNotSchedule or ScheduleAnyway. With DoNotSchedule, nodes
  # without a zone get no pod.
  zones: ScheduleAnyway

# These go into the pods under the same names, in addition to what the chart puts there.
nodeSelector: {}
tolerations: []
affinity: {}
# One for zones takes the place of the chart's, if it has the same whenUnsatisfiable.
topologySpreadConstraints: []
priorityClassName: ""
schedulerName: ""
runtimeClassName: ""
# 30 s for the handover, and time to flush the logs.
terminationGracePeriodSeconds: 120
initContainers: []
# `extraVolumes` and `extraVolumeMounts` add to these two.
volumes: []
volumeMounts: []

# More containers in each pod.
sidecars: []
podLabels: {}
podAnnotations: {}
# For every object of the chart. The pods get the labels too.
commonLabels: {}
commonAnnotations: {}

# Each takes initialDelaySeconds, periodSeconds, timeoutSeconds and failureThreshold.
livenessProbe: {}
readinessProbe: {}

serviceAccount:
  create: false
  # If empty, the namespace's default account, or with `create` one that is named like the cluster.
  name: ""
  annotations: {}
  # The broker itself needs no token.
  automount: false

# A broker's rack is the zone of its node, where Kubernetes copies that label to pods: from 1.35 on, or with the feature
# gate PodTopologyLabelsAdmission. Elsewhere, list the zone of each broker's volume here, by id.
racks: []

# How long a broker has to be caught up before its pod is ready, which both updates and evictions wait for. It lets the
# caches of DNS forget the address that the pod had. A single broker does not wait.
minReadySeconds: 30

updateStrategy:
  # With OnDelete, an upgrade restarts no pod, and you delete them in an order of your own.
  type: RollingUpdate

# The PodDisruptionBudget, which lets one pod be evicted at a time.
pdb:
  create: true

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager makes it. It turns TLS on for every listener.
  secret: ""
  # An entry of that Secret with both key and certificate, such as tls-combined.pem. The brokers then take up a renewed
  # certificate while they run. Without it they have to be restarted.
  combined: ""
  # A ConfigMap or a Secret with the authorities that the brokers trust, in place of ca.crt above. It can hold the old
  # and the new one while you renew the authority. The brokers take up a change while they run.
  trust:
    configMap: ""
    secret: ""
    # Its entry; ca.crt if empty.
    key: ""

sasl:
  # A Secret with a JAAS file under the name jaas.conf. It turns SASL on for every listener.
  secret: ""
  mechanism: SCRAM-SHA-512

# The Service at which clients in the cluster begin.
service:
  port: 9092
  annotations: {}

# Leaves port 9093 to the cluster's own pods, and allows all other ports, even where another policy denies them.
networkPolicy:
  enabled: false
  # Who may use the other ports, in the form of a policy's `from`. Everybody if empty.
  from: []

# A Service for each broker, for clients outside the cluster. "{id}" stands for the broker's id in host and annotations.
external:
  # NodePort or LoadBalancer; none if empty.
  type: ""
  # What clients connect to. For NodePort it is by default the address of the pod's node. A LoadBalancer needs a name
  # for each broker, such as "kafka-{id}.example.org", with port 9094.
  host: ""
  # The port of broker 0 with NodePort; the others follow.
  firstNodePort: 30094
  annotations: {}

# For the Prometheus Operator. Without it, the pods have the annotations prometheus.io/*.
podMonitor:
  enabled: false
  labels: {}
  # More fields of its endpoint, such as basicAuth and tlsConfig for a protected HTTP port.
  endpoint: {}
