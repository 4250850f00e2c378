package dispatch

import (
	"bytes"
	"math"
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

// diskSample is the status of a node's working disks at one ping.
type diskSample struct {
	at    time.Time
	disks []*pb.DiskStatus
}

// diskSamples are the samples of the latest pings, the oldest first.
type diskSamples [3]diskSample

func (s *diskSamples) add(disks []*pb.DiskStatus, now time.Time) {
	if s[0].at.IsZero() {
		s[1], s[2] = diskSample{now, disks}, diskSample{now, disks}
	}
	*s = diskSamples{s[1], s[2], {now, disks}}
}

// DiskLoads returns the mean latency of each disk that was busy or slow during the latest pings, and its operations per window.
func (s *Sighting) DiskLoads(window time.Duration) (loads []*pb.DiskLoad) {
	first, last := s.samples[0], s.samples[len(s.samples)-1]
	for _, d := range last.disks {
		load := &pb.DiskLoad{Path: d.Path, IsSlow: d.SlowMs > 0}
		i := slices.IndexFunc(first.disks, func(o *pb.DiskStatus) bool { return bytes.Equal(o.Disk, d.Disk) })
		// The counters start again when the node restarts.
		if i >= 0 && d.Operations > first.disks[i].Operations && d.OperationsUs >= first.disks[i].OperationsUs && last.at.After(first.at) {
			operations := d.Operations - first.disks[i].Operations
			load.Operations = uint64(math.Ceil(float64(operations) * float64(window) / float64(last.at.Sub(first.at))))
			load.MeanUs = (d.OperationsUs - first.disks[i].OperationsUs) / operations
		}
		// Clients avoid a slow disk, and a hung one completes nothing, so only its probes show its latency.
		if load.MeanUs = max(load.MeanUs, 1000*uint64(d.SlowMs)); load.Operations > 0 || load.IsSlow {
			loads = append(loads, load)
		}
	}
	return loads
}
