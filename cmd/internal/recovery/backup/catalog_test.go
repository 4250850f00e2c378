package backup

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestMayBeUsed(t *testing.T) {
	stored := storedTable{name: "table/a/1", version: protocol.Version{Generation: 1, Counter: 20}}
	for _, c := range []struct {
		name                string
		head, tail, retired uint64
		want                bool
	}{
		{"no backup", 0, 0, 0, false},
		{"a backup of the old format", 0, 30, 0, false},
		{"the backup has stored it", 10, 30, 0, true},
		{"the backup may have reused it", 30, 40, 0, true},
		{"stored after the backup", 5, 10, 0, false},
		{"a running backup", 10, 0, 0, true},
		{"retired before the backup", 30, 40, 25, false},
		{"retired by a deposed leader during the backup", 30, 40, 35, true},
		{"retired after the backup", 30, 40, 50, true},
	} {
		all := catalog{others: map[string]protocol.Version{}}
		for name, counter := range map[string]uint64{headName(1): c.head, objectName(1): c.tail, retiredPrefix + stored.name: c.retired} {
			if counter > 0 {
				all.others[name] = protocol.Version{Generation: 1, Counter: counter}
			}
		}
		if got := all.mayBeUsed(stored); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
