// Package space estimates what fits on the nodes' disks, and plans each change of redundancy: what it takes or frees, and
// what the data survives afterwards. The same plan serves a bucket, the cluster, and a node that would raise an automatic
// replication factor.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// It does no I/O. Its inputs are the state, and what the nodes have reported of their disks. A wrong estimate is harmless,
// because the copies that a change wants stop with other background work (package schedule).
package space
