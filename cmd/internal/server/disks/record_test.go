package disks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// firstFormat is a marker as disks have it.
const firstFormat = `{
  "format": 1,
  "disk": "3f0cd40c",
  "revision": 12,
  "machine": "01000000000000000000000000000000",
  "name": "host1",
  "cluster": "02000000000000000000000000000000",
  "host": "10.0.0.1",
  "disks": [
    {
      "id": "3f0cd40c",
      "path": "/srv/disk2/ashlar",
      "mount": "/srv/disk2",
      "slot": 1,
      "node": 2,
      "metaserver": {
        "number": 2,
        "id": "17a48c3bb22df5a49988c4ea6c90a98e"
      }
    }
  ],
  "lost": [
    {
      "id": "942b811c",
      "path": "/srv/disk1",
      "mount": "/srv/disk1",
      "slot": 0
    }
  ],
  "lost_machines": [
    "host2"
  ],
  "login_disk": "3f0cd40c",
  "owes_key": true,
  "owes_invitation": true
}
`

func TestTheMarkerKeepsItsFormat(t *testing.T) {
	m, err := parseMarker([]byte(firstFormat))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), MarkerFile)
	if err := m.write(path, m.Disk); err != nil {
		t.Fatal(err)
	}
	withChecksum := strings.TrimSuffix(firstFormat, "\n}\n") + ",\n  \"checksum\": \"c8510490\"\n}\n"
	if text, _ := os.ReadFile(path); string(text) != withChecksum {
		t.Errorf("it is written as %s", text)
	}
	for text, want := range map[string]protocol.Kind{
		`{"format": 4, "disks": "another shape"}`: protocol.Unsupported, `{"format": 1}`: protocol.Corrupt, firstFormat[:100]: protocol.Corrupt,
		strings.Replace(withChecksum, "host1", "host3", 1): protocol.Corrupt,
	} {
		if _, err := parseMarker([]byte(text)); protocol.KindOf(err) != want {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func FuzzMarker(f *testing.F) {
	f.Add([]byte(firstFormat))
	f.Fuzz(func(_ *testing.T, text []byte) {
		if m, err := parseMarker(text); err == nil {
			_, _ = makePlan([]Folder{{Path: "/a", Marker: m}, {Path: "/b"}}, []Remembered{{Record: m.Record}}, false, nil)
		}
	})
}

func TestADiskThatReturnsChangesRolesWithItsSuccessor(t *testing.T) {
	for path, swaps := range map[string]bool{"/a": true, "/elsewhere": false} {
		r := Record{Disks: []Entry{{ID: "old", Path: "/a", HasSuccessor: true}, {ID: "other", Path: "/b"}, {ID: "new", Path: "/a"}}}
		if got := r.FindNamed("/a").ID; got != "old" {
			t.Errorf("`disk forget` would give up %s", got)
		}
		r.NoteFound(Folder{Path: path, Marker: &marker{Disk: "old"}})
		if r.Disks[0].HasSuccessor || r.Disks[1].HasSuccessor || r.Disks[2].HasSuccessor != swaps || r.IsFilling != swaps {
			t.Errorf("at %s: %+v", path, r)
		}
	}
}

func TestASpareGetsThePortsOfItsPredecessorAtTheNextStart(t *testing.T) {
	r := Record{Machine: protocol.ID{1}, Name: "a", Disks: []Entry{
		{ID: "one", Meta: MetaEntry{Number: 1, ID: "m1"}},
		{ID: "failed", Meta: MetaEntry{Number: 2, ID: "m2"}},
		{ID: "three", Meta: MetaEntry{Number: 3, ID: "m3"}},
		{ID: "spare"},
	}}
	if r.HasRoomForMetaserver(nil) || !r.HasRoomForMetaserver([]string{"failed"}) {
		t.Fatal("a fourth metaserver must start only in place of a failed one")
	}
	r.Disks[3].Meta = MetaEntry{Number: r.FreeMetaNumber(), ID: "m4"}
	r.Disks[1].Meta.IsRetired = true
	path := filepath.Join(t.TempDir(), MarkerFile)
	if err := r.write(path, "one"); err != nil {
		t.Fatal(err)
	}
	read, err := readMarker(path)
	if err != nil {
		t.Fatal(err)
	}
	if read.Disks[3].Meta != (MetaEntry{ID: "m4"}) || read.FreeMetaNumber() != 2 {
		t.Errorf("the marker has %+v", read.Disks)
	}
}
