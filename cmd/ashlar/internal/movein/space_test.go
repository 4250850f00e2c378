package movein

import "testing"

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
