package dispatch

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestIntake(t *testing.T) {
	var in intake
	now, room := time.Unix(1_000_000, 0), uint64(100<<30)
	write := func(perSecond uint64, long time.Duration) {
		for range long / DefaultPingEvery {
			now, room = now.Add(DefaultPingEvery), room-perSecond*uint64(DefaultPingEvery/time.Second)
			in.add([]*pb.DiskStatus{{FreeBytes: room + 1<<30, Room: &pb.DiskRoom{Bytes: room}}}, now)
		}
	}
	if in.isFilling() {
		t.Error("a node fills up before it has responded")
	}
	for _, c := range []struct {
		perSecond uint64
		long      time.Duration
		fills     bool
	}{{0, time.Minute, false}, {50 << 20, 5 * time.Minute, false}, {300 << 20, time.Minute, true}, {0, 3 * time.Minute, false}} {
		write(c.perSecond, c.long)
		if in.isFilling() != c.fills || in.room != room {
			t.Errorf("after %+v: %+v", c, in)
		}
	}
}

func TestFailedDiskIsNoIntake(t *testing.T) {
	var in intake
	now, disks := time.Unix(1_000_000, 0), []*pb.DiskStatus{{FreeBytes: 100 << 30}, {FreeBytes: 100 << 30}}
	in.add(disks, now)
	in.add(disks[:1], now.Add(DefaultPingEvery))
	if in.isFilling() {
		t.Errorf("a node fills up although nobody writes: %+v", in)
	}
}
