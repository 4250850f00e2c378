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
