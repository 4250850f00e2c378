// Package gc has the thresholds for collecting garbage early when disks fill up. The scheduler shortens the grace period
// by them, and the API makes a put wait for that, so both must use the same ones.
package gc

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

// DefaultGrace is a new cluster's grace period. An operator chooses a longer one to keep blocks for restores, so no lack
// of space ends that early.
const DefaultGrace = 10 * time.Minute

// nearlyFullBytes and nearlyFullInodes exceed a metaserver's largest reserve by what may be written between two pings.
const (
	nearlyFullBytes  = 4 << 30
	nearlyFullInodes = 50_000
)

// HasNearlyFullDisk reports whether a metaserver might be short of space on one of a node's disks. If no node has such
// a disk, deleting blocks frees no space for the metadata.
func HasNearlyFullDisk(disks []*pb.DiskStatus) bool {
	return slices.ContainsFunc(disks, func(d *pb.DiskStatus) bool {
		return d.GetFreeBytes() < nearlyFullBytes || d.GetInodes() > 0 && d.GetFreeInodes() < nearlyFullInodes
	})
}
