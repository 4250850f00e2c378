package disks

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// recordOf describes a machine whose disk x is mounted at /x.
func recordOf(revision uint64, disks, lost string) Record {
	r := Record{Revision: revision, Machine: protocol.ID{1}, Cluster: protocol.ID{2}, Name: "host1"}
	for id := range strings.FieldsSeq(disks) {
		r.Disks = append(r.Disks, Entry{ID: id, Path: "/" + id, Mount: "/" + id, Source: "/"})
	}
	for id := range strings.FieldsSeq(lost) {
		r.Lost = append(r.Lost, Entry{ID: id, Path: "/" + id, Mount: "/" + id, Source: "/"})
	}
	return r
}

func marked(path, id string, r Record) Folder {
	return Folder{Path: path, Mount: path, Marker: &marker{Format: markerFormat, Disk: id, Record: r}}
}

func TestPlan(t *testing.T) {
	both, onlyA, onlyB := recordOf(5, "a b", ""), recordOf(6, "a", "b"), recordOf(9, "b", "a")
	stranger := both
	stranger.Machine = protocol.ID{3}
	a, b := marked("/a", "a", both), marked("/b", "b", both)
	mounted := func(path string) Folder { return Folder{Path: path, Mount: path} }
	unmounted := func(path string) Folder { return Folder{Path: path, Mount: "/"} }
	inTable := Folder{Path: "/c", Mount: "/", Unmounted: "/c"}
	broken := Folder{Path: "/b", Mount: "/b", Err: protocol.Errorf(protocol.Disk, "input/output error")}
	// A container sees the host's mount point instead of the disk.
	bare := Folder{Path: "/b", Mount: "/b", Source: "/mnt/b"}
	removed := recordOf(6, "a", "b")
	afterRemoval, takenAway := marked("/a", "a", removed), Folder{Path: "/b", Mount: "/b", LacksDisk: true}
	used := Folder{Path: "/c", Mount: "/", Foreign: "photos"}

	for name, c := range map[string]struct {
		folders    []Folder
		remembered *Record
		format     bool
		lost       []string
		// want is "KNOWN FRESH MISSING", or refusal a part of the error.
		want, refusal string
	}{
		"empty folders, mounted or not":  {folders: []Folder{mounted("/a"), unmounted("/b")}, want: "[] [/a /b] []"},
		"a place in the mount table":     {folders: []Folder{inTable}, refusal: "not mounted"},
		"the same with --format":         {folders: []Folder{inTable}, format: true, want: "[] [/c] []"},
		"foreign files":                  {folders: []Folder{used}, format: true, refusal: "is not empty"},
		"a new folder that fails":        {folders: []Folder{mounted("/a"), broken}, refusal: "input/output"},
		"one folder inside another":      {folders: []Folder{mounted("/a"), unmounted("/a/x")}, refusal: "inside the other"},
		"all disks unmounted":            {folders: []Folder{unmounted("/a"), unmounted("/b")}, remembered: &both, format: true, refusal: "nothing is mounted at /a"},
		"all disks emptied":              {folders: []Folder{mounted("/a")}, remembered: &both, refusal: "--format"},
		"emptied, with --format":         {folders: []Folder{mounted("/a")}, remembered: &both, format: true, want: "[] [/a] []"},
		"a second store elsewhere":       {folders: []Folder{mounted("/c")}, remembered: &both, want: "[] [/c] []"},
		"other paths and order":          {folders: []Folder{marked("/a", "b", both), marked("/x", "a", both)}, want: "[/a /x] [] []"},
		"one more disk":                  {folders: []Folder{a, b, unmounted("/c")}, want: "[/a /b] [/c] []"},
		"one more that is not mounted":   {folders: []Folder{a, b, inTable}, want: "[/a /b] [] []"},
		"one more with foreign files":    {folders: []Folder{a, b, used}, refusal: "is not empty"},
		"killed while a disk was added":  {folders: []Folder{marked("/a", "a", recordOf(4, "a", "")), b}, want: "[/a /b] [] []"},
		"one unmounted":                  {folders: []Folder{a, unmounted("/b")}, format: true, want: "[/a] [] [b]"},
		"one unmounted on the host":      {folders: []Folder{a, bare}, format: true, want: "[/a] [] [b]"},
		"the same, and given up":         {folders: []Folder{a, bare}, lost: []string{"b"}, want: "[/a] [] [b]"},
		"all unmounted on the host":      {folders: []Folder{bare}, remembered: &both, format: true, refusal: "instead of a disk"},
		"one fails":                      {folders: []Folder{a, broken}, want: "[/a] [] [b]"},
		"empty while one is missing":     {folders: []Folder{a, mounted("/b")}, want: "[/a] [] [b]"},
		"replaced":                       {folders: []Folder{a, mounted("/b")}, lost: []string{"b"}, want: "[/a] [/b] [b]"},
		"given up, and not replaced":     {folders: []Folder{a, unmounted("/b")}, lost: []string{"b"}, want: "[/a] [] [b]"},
		"given up while it is there":     {folders: []Folder{a, b}, lost: []string{"b"}, want: "[/a] [] [b]"},
		"removed, and taken away":        {folders: []Folder{afterRemoval, takenAway}, want: "[/a] [] []"},
		"given up, without a folder":     {folders: []Folder{a, takenAway}, lost: []string{"b"}, want: "[/a] [] [b]"},
		"removed, and replaced":          {folders: []Folder{afterRemoval, mounted("/b")}, want: "[/a] [/b] []"},
		"all given up":                   {folders: []Folder{a}, lost: []string{"a"}, refusal: "no disk of this machine is left"},
		"a stale disk with a later copy": {folders: []Folder{marked("/a", "a", onlyA), marked("/b", "b", recordOf(7, "a b", ""))}, want: "[/a] [] []"},
		"a stale disk alone":             {folders: []Folder{unmounted("/a"), b}, remembered: &onlyA, lost: []string{"a"}, refusal: "out of date"},
		"each has given up the other":    {folders: []Folder{marked("/a", "a", onlyA), marked("/b", "b", onlyB)}, refusal: "has diverged"},
		"a disk that nobody knows":       {folders: []Folder{a, marked("/c", "c", recordOf(3, "b c", ""))}, refusal: "used separately"},
		"a disk of another machine":      {folders: []Folder{a, marked("/b", "b", stranger)}, format: true, refusal: "name the disks of one machine"},
		"a copy of a disk":               {folders: []Folder{a, marked("/c", "a", both)}, refusal: "copies of it"},
		"a newer format":                 {folders: []Folder{a, {Path: "/b", Err: protocol.Errorf(protocol.Unsupported, "has format 2")}}, refusal: "format 2"},
	} {
		var memories []Remembered
		if c.remembered != nil {
			memories = []Remembered{{File: "/memory.json", Record: *c.remembered}}
		}
		p, err := makePlan(c.folders, memories, c.format, c.lost)
		if err != nil || c.refusal != "" {
			if err == nil || c.refusal == "" || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("%s: the error is %v", name, err)
			}
			continue
		}
		var missing []string
		if p.record != nil {
			missing = ListIDs(p.missing())
		}
		if got := fmt.Sprint(pathsOf(p.Known), pathsOf(p.fresh), missing); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
		if len(p.Known)+len(p.fresh)+len(p.skipped) != len(c.folders) {
			t.Errorf("%s: not every folder is used or explained: %q", name, p.skipped)
		}
	}
}

func pathsOf(folders []Folder) (paths []string) {
	for _, f := range folders {
		paths = append(paths, f.Path)
	}
	return paths
}

func TestALateDiskMustFitTheRecord(t *testing.T) {
	r := Record{Machine: protocol.ID{1}, Cluster: protocol.ID{2}, Disks: []Entry{{ID: "a"}, {ID: "b"}}}
	for name, change := range map[string]func(*Folder){
		"":                      func(*Folder) {},
		"another machine":       func(f *Folder) { f.Marker.Machine = protocol.ID{3} },
		"another cluster":       func(f *Folder) { f.Marker.Cluster = protocol.ID{3} },
		"a disk in use is lost": func(f *Folder) { f.Marker.GiveUp("a") },
		"an unknown disk":       func(f *Folder) { f.Marker.Disks = append(f.Marker.Disks, Entry{ID: "c"}) },
		"an unknown restore":    func(f *Folder) { f.Marker.Restored = 2 },
		"an interrupted move":   func(f *Folder) { f.Marker.Move = Move{"a", "b"} },
		"the wrong kind":        func(f *Folder) { f.MetadataOnly = true },
	} {
		f := Folder{Marker: &marker{Disk: "b", Record: r.Clone()}}
		change(&f)
		if err := checkLateDisk(r, f); (err == nil) != (name == "") || errors.Is(err, ErrGivenUp) != (len(f.Marker.Lost) > 0) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
