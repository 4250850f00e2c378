package disks

import "testing"

func TestOnlyADiskThatWasWrittenElsewhereIsLeftBehind(t *testing.T) {
	recordAt := func(revision uint64, path string) Record {
		return Record{Revision: revision, Disks: []Entry{{ID: "a", Path: path}}}
	}
	found := []Folder{{Path: "/old", Marker: &marker{Disk: "a", Record: recordAt(1, "/old")}}}
	for name, c := range map[string]struct {
		memory    Remembered
		isRefused bool
	}{
		"copied":                 {Remembered{Written: []string{"a"}, Record: recordAt(2, "/new")}, true},
		"read-only elsewhere":    {Remembered{Record: recordAt(2, "/rescue")}, false},
		"restored in its folder": {Remembered{Written: []string{"a"}, Record: recordAt(2, "/old")}, false},
	} {
		if err := refuseLeftBehind(found, []Remembered{c.memory}); (err != nil) != c.isRefused {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func (r Record) write(path, disk string) error {
	return marker{Format: plainFormat, Disk: disk, Record: r}.save(path)
}
