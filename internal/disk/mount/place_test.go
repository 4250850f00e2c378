package mount

import "testing"

func TestPlaceLacksItsDisk(t *testing.T) {
	disk := Place{Point: "/srv/disk1", Source: "/"}
	for name, c := range map[string]struct {
		former, now Place
		want        bool
	}{
		"another disk":               {disk, disk, false},
		"the system disk":            {disk, Place{Point: "/", Source: "/"}, true},
		"the disk above":             {disk, Place{Point: "/srv", Source: "/"}, true},
		"a bind mount without disk":  {disk, Place{Point: "/srv/disk1", Source: "/mnt/disk1"}, true},
		"a disk in a former folder":  {Place{Point: "/", Source: "/"}, disk, false},
		"an unknown former place":    {Place{}, Place{Point: "/", Source: "/"}, false},
		"a mount with a longer name": {Place{Point: "/srv/disk10"}, disk, false},
	} {
		if got := c.now.Lacks(c.former); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
