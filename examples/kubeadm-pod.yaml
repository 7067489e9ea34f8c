# A static pod that holds the VIP of a Kubernetes control plane. Copy it to /etc/kubernetes/manifests/ on each such node,
# and load the image there. packaging/image builds it.
apiVersion: v1
kind: Pod
metadata:
  name: keepalived
  namespace: kube-system
spec:
  hostNetwork: true
  priorityClassName: system-node-critical
  containers:
    - name: keepalived
      image: localhost/lvs-tools:latest
      imagePullPolicy: Never
      command: [keepalived, --dont-fork, --log-console, --vrrp, --use-file, /etc/keepalived/keepalived.conf]
      securityContext:
        capabilities:
          add: [NET_ADMIN, NET_RAW]
      readinessProbe:
        exec:
          command: [vrrpd, status]
      volumeMounts:
        - {name: configuration, mountPath: /etc/keepalived, readOnly: true}
  volumes:
    # keepalived.conf and its check scripts
    - name: configuration
      hostPath: {path: /etc/keepalived, type: Directory}
