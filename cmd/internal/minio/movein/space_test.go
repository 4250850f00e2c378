package movein

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
)

func TestFullDrivesLeaveTheRoomOfTheOthers(t *testing.T) {
	for name, test := range map[string]struct {
		free []int64
		want int64
	}{
		"equal drives":            {[]int64{100, 100, 100, 100}, 400},
		"one of four is full":     {[]int64{100, 100, 100, -5}, 0},
		"the first pool is full":  {[]int64{-5, -5, -5, -5, 100, 100, 100, 100}, 400},
		"one drive is far larger": {[]int64{30, 30, 30, 30, 9000}, 160},
	} {
		v := volume{}
		for device, free := range test.free {
			v[uint64(device)] = fileSystem{folders: 1, free: free}
		}
		if got := v.findRoom(4); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

func TestFreeingNeedsSpaceForTheGrowthOfTheMetadata(t *testing.T) {
	const free = 100 << 20
	v := volume{0: {folders: 4, free: 4 * free}}
	for perDrive, fits := range map[int64]bool{80 << 20: true, 3400 << 20: false} {
		d := demand{Redundancy: likeMinIO(4, 4, 2), whole: 4 * perDrive, peak: 4 * (10 << 20)}
		if got := v.findShortfall(d.peakWithLogs(), d.width()) == 0; got != fits {
			t.Errorf("with %d bytes on each drive, fits is %t", perDrive, got)
		}
	}
}

func TestForecastFollowsTheLastDays(t *testing.T) {
	const gib, day = 1 << 30, 24 * time.Hour
	var f forecast
	now := freeSample{time.Now(), 600 * gib}
	pass := func(days int, perDay int64) (space movestatus.Space) {
		for range days * 24 {
			now = freeSample{now.at.Add(time.Hour), now.free - perDay/24}
			space = f.add(now, 1000*gib)
		}
		return space
	}
	if space := pass(3, 0); space.IsScarce || space.SecondsLeft != 0 {
		t.Errorf("without growth: %+v", space)
	}
	if space := pass(10, 12*gib); space.IsScarce || !strings.Contains(space.Text(), "40 days") {
		t.Errorf("with slow growth: %s", space.Text())
	}
	if space := pass(4, 48*gib); !space.IsScarce || !strings.Contains(space.Text(), "6 days") {
		t.Errorf("with fast growth: %s", space.Text())
	}
}

func TestPausedMoveOffersFreeingWhenSpaceIsScarce(t *testing.T) {
	b := newBed(t, newFSDrive(t, "files/a", "files/b"))
	b.copyUntil("files/a")
	b.stop()
	shown := display{status: b.mover.shown.read(), offer: b.mover.shown.offer}
	shown.status.Space = &movestatus.Space{FreeBytes: 1 << 30, SecondsLeft: 7200, IsScarce: true}
	found := shown.read().Findings()
	if len(found) != 2 || !strings.Contains(found[1].GetWhat(), "2 hours") || !strings.Contains(found[1].GetNext(), "move free-") {
		t.Errorf("the findings are %v", found)
	}
}
