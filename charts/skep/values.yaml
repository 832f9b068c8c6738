# The image of the control API and of all nodes. Build it from Skep's Dockerfile. Default: skep:VERSION.
image: ""
# Default: Always if the image's name has a slash, so that an old tag cannot run old code. Other names belong to
# images that you copy to the Kubernetes nodes yourself, and get IfNotPresent.
imagePullPolicy: ""
# For the other images of groups. Use Never for an image that you copy to the Kubernetes nodes yourself.
groupImagePullPolicy: Always
# For example: [{ name: my-registry }]
imagePullSecrets: []

# Blocks public addresses, in the control API and in all nodes.
offline: false

# Lets the skep command uninstall the release when no cluster or unfinished study remains. The command sets this
# when it installs the chart itself.
uninstallWhenIdle: false

# The Helm revision to which `skep upgrade --back` returns. `skep upgrade` sets this.
previousRevision: 0

# The time that an autoscaler gets to make room for a pod, up to 900. Use 0 in a cluster without an autoscaler.
scheduleTimeoutSeconds: 600

# Tests the paths between pods and to the control API before each cluster starts. That takes a few seconds.
testNetwork: true

# Adds policies that let the nodes reach each other, the control API and DNS, and nothing else.
networkPolicy: false

# For clusters and unfinished studies that an earlier installation left on the volume: refuse, resume or delete.
oldClusters: refuse

# The pods of Skep's nodes. A node takes its memory limit as its memory budget.
nodes:
  labels: {}
  annotations: {}
  priorityClassName: ""
  # The size of each of a node's temporary volumes, such as 2Gi. Kubernetes evicts a pod that exceeds it. Default: no limit.
  diskLimit: ""
  # The class of the programs' disks. Default: `storage.className`, or else the default storage class.
  storageClassName: ""
  nodeSelector: {}
  tolerations: []
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { cpu: "1", memory: 512Mi }

controlApi:
  labels: {}
  annotations: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { cpu: "2", memory: 2Gi }

# The volume for the state of the clusters and the results of studies. `helm uninstall` keeps it.
storage:
  # Default: the size of the existing volume, or 10Gi.
  size: ""
  # Default: the class of the existing volume, or the default storage class of the Kubernetes cluster.
  className: ""
