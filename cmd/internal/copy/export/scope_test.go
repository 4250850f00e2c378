package export

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

func (w *world) differences(bucket string) (names []string) {
	run := &writer{Config: w.cfg, Reader: w.open()}
	c := comparison{writer: run, bucket: bucket, pages: newPageCache(run), found: func(d difference) error {
		names = append(names, d.Name)
		return nil
	}}
	check(c.run(w.Context()))
	return names
}

func TestFingerprintsFindEachKindOfChange(t *testing.T) {
	w := newWorld(t)
	w.beIncremental()
	w.cfg.tuning.pageSize.maxBytes = treePages.maxBytes
	setAttributes := func(change client.AttributeChange) func(string, client.Option) {
		return func(name string, old client.Option) {
			check(w.c.SetAttributes(w.Context(), "versioned", name, change, old))
		}
	}
	setLock := func(lock client.Lock) func(string, client.Option) {
		return func(name string, _ client.Option) {
			check(w.c.SetLock(w.Context(), "versioned", name, lock.ToChange()))
		}
	}
	changes := map[string]func(name string, old client.Option){
		"put":       func(name string, _ client.Option) { w.put("versioned/"+name, "3", client.WithOwner("other")) },
		"marker":    func(name string, _ client.Option) { w.delete("versioned/" + name) },
		"purge":     func(name string, old client.Option) { w.delete("versioned/"+name, old) },
		"promote":   func(name string, _ client.Option) { w.purgeNewest(name) },
		"tags":      setAttributes(client.AttributeChange{Tags: client.Tags{"b": "1", "a": "2"}}),
		"empty-acl": setAttributes(client.AttributeChange{ReplaceACL: true, ACL: client.ACL{}}),
		"acl":       setAttributes(client.AttributeChange{ReplaceACL: true, ACL: client.ACL{{Grantee: "bob", Permission: protocol.PermissionRead}}}),
		"hold":      setLock(client.Lock{LegalHold: true}),
		"retention": setLock(client.Lock{Mode: client.Governance, Until: time.Now().Add(time.Hour)}),
	}
	old := map[string]client.Option{}
	for name := range changes {
		old[name] = client.WithVersionID(w.put("versioned/"+name, "1").VersionID)
		w.put("versioned/"+name, strings.Repeat("2", 10_000))
	}
	w.export()
	var want []string
	for name, change := range changes {
		change(name, old[name])
		want = append(want, name)
		slices.Sort(want)
		w.equal("differences", want, w.differences("versioned"))
	}
	w.export()
	w.equal("differences after the run", []string(nil), w.differences("versioned"))
}

// The live bucket equals the catalog again, but the snapshot does not.
func TestIncrementalRunFollowsItsSnapshot(t *testing.T) {
	w := newWorld(t)
	w.beIncremental()
	w.put("plain/a", "1")
	w.export()
	w.put("plain/short-lived", "2")
	change := sync.OnceFunc(func() { w.delete("plain/short-lived") })
	w.equal("sent", []string{"plain/short-lived"}, w.exportTo(&faulty{afterSnapshot: func() {
		if len(must(w.c.Past(w.Context(), "plain")).Snapshots) > 0 {
			change()
		}
	}}))
	w.export()
}

func TestRandomIncrementalRuns(t *testing.T) {
	inBothModes(t, func(w *world) {
		w.beIncremental()
		random := chance.New(w)
		w.cfg.PortableNames = true
		segments := []string{"a", "A", "a-", "b", "B", "c:"}
		for round := range tier.Sample(12, 60, 1000) {
			for range random.IntN(12) {
				bucket, name := []string{"plain", "versioned"}[random.IntN(2)], segments[random.IntN(len(segments))]
				if random.IntN(3) > 0 {
					name += "/" + segments[random.IntN(len(segments))]
				}
				switch random.IntN(7) {
				case 0:
					w.delete(bucket + "/" + name)
				case 1, 2:
					w.purgeNewest(name)
				case 3:
					err := w.c.SetAttributes(w.Context(), bucket, name, client.AttributeChange{Tags: client.Tags{"round": fmt.Sprint(round)}})
					if !errors.Is(err, client.ErrNotFound) {
						check(err)
					}
				default:
					w.put(bucket+"/"+name, fmt.Sprint(random.IntN(8)))
				}
			}
			w.cfg.Keep = time.Duration(random.IntN(3)) * time.Hour
			w.cfg.tuning.prefersIncremental = random.IntN(8) > 0
			w.export()
			w.checkSpellings()
		}
		w.export()
		w.checkNoLeaks()
	})
}

// checkSpellings fails if two files or folders would be one on a file system that ignores letter case.
func (w *world) checkSpellings() {
	spellings := map[string]string{}
	for file := range w.files() {
		for ; file != ""; file = parentOf(file) {
			if other, found := spellings[strings.ToLower(file)]; found {
				w.equal("spelling", other, file)
			}
			spellings[strings.ToLower(file)] = file
		}
	}
}

func TestIncrementalRunLeavesUserFiles(t *testing.T) {
	w := newWorld(t)
	w.beIncremental()
	w.put("plain/a", "1")
	w.export()
	check(os.WriteFile(w.path("plain/file"), []byte("mine"), 0o600))
	check(os.WriteFile(w.path("plain/parent"), []byte("mine"), 0o600))
	check(os.Symlink("file", w.path("plain/link")))
	for _, name := range []string{"file", "link", "parent/below"} {
		w.put("plain/"+name, "ours")
	}
	w.export()
	for _, name := range []string{"file", "link", "parent"} {
		w.expectFile("plain/"+name, "mine")
	}
}

func TestFullComparisonComesRound(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t)
	w.cfg.VerifyPercent, w.cfg.Keep = new(0.0), 0
	w.putMany(maxSmallExport+1, 1, "1")
	w.export()
	check(os.Remove(w.path("plain/0000/0000500")))
	for range fullComparisonEvery - 1 {
		w.equal("damage that an incremental run finds", int64(0), w.expectProblems(&faulty{}, 0).DamagedFiles)
	}
	pages := w.pages("plain")
	w.equal("sent", []string{"plain/0000/0000500"}, w.export())
	w.equal("pages", pages, w.pages("plain"))
}

// The sizes exceed a page of each kind of fingerprint request.
func TestCostFollowsChanges(t *testing.T) {
	tier.Need(t, tier.Full)
	if tier.Raced {
		t.Skip("it counts requests at a size that takes the race detector many minutes")
	}
	const count = 12_000
	w := newWorld(t)
	w.cfg.VerifyPercent, w.cfg.Keep = new(0.0), 0
	w.putMany(count-1500, 1, "old")
	first := &faulty{}
	w.expectProblems(first, 0)
	for range 2 { // The second run also drops expired entries.
		w.putMany(3, count/3, fmt.Sprint(w.open().Runs()[0].Number))
		night := &faulty{}
		w.equal("pruned", int64(3), w.expectProblems(night, 0).PrunedFiles)
		if len(night.sent) != 3 || night.count > 150 || night.listed.Load() > 30 || night.written > first.written/20 {
			t.Fatalf("3 changes take %d operations, %d listed files and %d of %d bytes", night.count, night.listed.Load(), night.written, first.written)
		}
	}
	w.putRange(count-1500, count, 1, "new")
	w.equal("new names", 1500+3, len(w.differences("plain")))
	w.equal("versions", int64(count), w.expectProblems(&faulty{}, 0).Versions)
	w.equal("differences", 0, len(w.differences("plain")))
	w.checkNoLeaks()
}
