# The image of the control API and of all nodes. Build it from Skep's Dockerfile. Default: skep:VERSION.
image: ""
imagePullPolicy: IfNotPresent
# For the other images of groups. Use Never for an image that you copy to the Kubernetes nodes yourself.
groupImagePullPolicy: Always
# For example: [{ name: my-registry }]
imagePullSecrets: []

# Blocks public addresses, in the control API and in all nodes.
offline: false

# Lets the skep command uninstall the release when no cluster or unfinished study remains. The command sets this
# when it installs the chart itself.
uninstallWhenIdle: false

# The pods of Skep's nodes. A node takes its memory limit as its memory budget.
nodes:
  nodeSelector: {}
  tolerations: []
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { cpu: "1", memory: 512Mi }

controlApi:
  nodeSelector: {}
  tolerations: []
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { cpu: "2", memory: 2Gi }

# The volume for the state of the clusters and the results of studies. `helm uninstall` keeps it.
storage:
  size: 10Gi
  # Default: the default storage class of the Kubernetes cluster.
  className: ""
