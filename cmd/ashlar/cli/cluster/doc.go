// Package cluster has the commands that operate a cluster, such as `ashlar status` and `ashlar node`. It also has
// the commands for disaster recovery, single blocks and benchmarks.
package cluster
