// Package kubernetes tests the Helm chart under a real kubelet, with the commands of docs/operate/kubernetes.md and
// docs/operate/kubernetes-buckets.md. Traefik serves the Ingress. The COSI driver does not run: its requests are replayed.
//
// All tests share one Kubernetes with a single node: etcd, the control plane, the kubelet, containerd, kube-proxy and
// CoreDNS. It runs in a user namespace whose root is nobody on this machine, so it cannot change the machine's settings,
// and in a network namespace without a way out. It starts with the first test that needs it. Its volumes are in memory,
// and pods have no resource limits.
//
// The image is the Dockerfile's last stage. Each test installs the chart in a namespace of its own, which enforces the
// restricted Pod Security Standard. A client writes and reads through the Service all the time, and a ledger checks
// that nothing acknowledged is lost.
//
// The tests need root and the programs of `.ci/tools full`. The replacement of all nodes, the daily operation, a
// rollout beside a pod that is down, the deletion of all pods, failed disks, the Ingress and declared buckets are in the
// full tier, and the others in the release tier.
package kubernetes
