package dispatch

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/schedule/gc"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// intakeWindow is the time over which writes to a node are averaged.
const intakeWindow = time.Minute

// intake follows how fast a node's free space shrinks.
type intake struct {
	// room is how many more bytes of clients' blocks the node took when it responded at the time at.
	room uint64
	at   time.Time
	// recent is how many bytes of room were used up within about intakeWindow.
	recent float64
	// disks is how many working disks room is the sum of.
	disks int
}

func (in *intake) add(disks []*pb.DiskStatus, now time.Time) {
	if len(disks) == 0 {
		*in = intake{}
		return
	}
	var room uint64
	for _, d := range disks {
		room += roomOf(d)
	}
	passed := min(max(now.Sub(in.at), 0), intakeWindow)
	in.recent *= 1 - float64(passed)/float64(intakeWindow)
	if len(disks) == in.disks { // The free space of a failed disk is gone without any write.
		in.recent += float64(in.room - min(room, in.room))
	}
	in.room, in.at, in.disks = room, now, len(disks)
}

// roomOf returns how many more bytes of clients' blocks a disk takes. Folders that share a file system each report all
// of its room, but only their part of its free bytes.
func roomOf(d *pb.DiskStatus) uint64 {
	if d.GetRoom() == nil {
		return d.GetFreeBytes()
	}
	return min(d.GetRoom().GetBytes(), d.GetFreeBytes())
}

// isFilling reports whether the node, at its recent rate, will refuse a block within the default grace period.
func (in *intake) isFilling() bool {
	expected := in.recent * float64(gc.DefaultGrace/intakeWindow)
	return !in.at.IsZero() && expected+protocol.MaxBlockSize > float64(in.room)
}

// areNearlyFull reports whether none of a node's working disks takes background work that can wait.
func areNearlyFull(disks []*pb.DiskStatus) bool {
	return len(disks) > 0 && !slices.ContainsFunc(disks, func(d *pb.DiskStatus) bool { return !d.GetNearlyFull() && !d.GetFull() })
}
