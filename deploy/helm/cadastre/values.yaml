image:
  # No image is published. Build one in a clone (docs/operate/deploy.md), and push it.
  repository: cadastre
  # Default: the chart's appVersion. Quote a tag such as 1.10 or 007, which YAML reads as 1.1 or 7.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The size of the cluster at its first start: 1, 3, 5, 7 or 9. Never change it afterwards.
initialServers: 3
# The number of pods. Default: initialServers. Further pods wait for `cadastre cluster add`.
replicas: null
# Pod NAME-N is server N+1. A server that has lost its disk needs an id that was never used:
# {"1": 4} makes pod NAME-1 join as server 4.
serverIds: {}
# 32 hex digits. Default: derived from the namespace and the release name.
clusterId: ""
clusterDomain: cluster.local
# Holds the cluster version, so that an upgrade can be rolled back (docs/operate/back-up-and-upgrade.md).
maxClusterVersion: null
# `helm upgrade` fails while a server is down, and its error names a revision. Give that here for an
# upgrade that repairs the server. That upgrade restarts no pod, and later ones ignore this value.
repairRevision: null

tls:
  enabled: true
  # Holds ca.pem, and server-ID.pem and server-ID-key.pem for each server. Default: NAME-tls.
  # Servers pick up changes to it without a restart.
  secretName: ""

# The consent to run while anybody who reaches the pods can read or delete all data. The chart needs
# it with tls.enabled false, and while config.tls.mode is accept or prefer.
insecure: false

# Further settings, as in docs/reference/configuration.md. The Secret is mounted at /etc/cadastre/tls:
#   auth: {keySet: /etc/cadastre/tls/jwks.json, revoked: /etc/cadastre/tls/revoked}
# Add auth.subjects to give roles to service accounts, and http.allowedHosts (docs/operate/secure.md).
config: {}

storage:
  size: 8Gi
  # Default: the cluster's default class. Every write waits for this disk, so choose SSDs.
  # For volumes without a class, write '""'.
  className: ""

# There is no CPU limit, because throttling delays heartbeats and renewals.
resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 2Gi}

# required: one server per Kubernetes node. preferred: servers may share one, for test clusters.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
extraEnv: []
# For example, a volume for scheduled backups.
extraVolumes: []
extraVolumeMounts: []
