# Brokers, with the ids 0, 1, 2 and so on. The first three are also the controllers.
# Drain a broker before you lower this.
replicas: 3

image:
  repository: highwater
  # The chart's version if empty. The images with and without "-minimal" both work.
  tag: ""
  pullSecrets: []

# Settings under Kafka's keys. A change restarts the pods, one at a time. Quote numbers of more than 15 digits.
config:
  default.replication.factor: 3
  # Counts only in a new cluster. Later, change it with `highwater configs`.
  min.insync.replicas: 2
  offsets.topic.replication.factor: 3
  transaction.state.log.replication.factor: 3
  share.coordinator.state.topic.replication.factor: 3

# More variables, in the form of a container's `env`. A setting can use one as ${env:NAME}.
env: []

# If empty, it is made of the namespace and the release's name, so it stays the same in every upgrade and reinstall.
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

# Set this to null where the platform assigns user and group.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000

# How strictly the pods are spread evenly: DoNotSchedule or ScheduleAnyway. With DoNotSchedule for zones, nodes
# without a zone get no pod.
spread:
  nodes: DoNotSchedule
  zones: ScheduleAnyway
nodeSelector: {}
tolerations: []
podAnnotations: {}

# A broker's rack is the zone of its node, where Kubernetes copies that label to pods: from 1.35 on, or with the feature
# gate PodTopologyLabelsAdmission. Elsewhere, list the zone of each broker's volume here, by id.
racks: []

# The pause in a rolling update. It lets the caches of DNS forget the address that a pod had.
minReadySeconds: 30

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager makes it. It turns TLS on for every listener.
  secret: ""
  # An entry of that Secret with both key and certificate, such as tls-combined.pem. The brokers then take up a renewed
  # certificate while they run. Without it they have to be restarted.
  combined: ""

sasl:
  # A Secret with a JAAS file under the name jaas.conf. It turns SASL on for every listener.
  secret: ""
  mechanism: SCRAM-SHA-512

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
