package export

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
)

// rot flips a bit, and keeps the date.
func (w *world) rot(file string) {
	info := must(os.Stat(w.path(file)))
	w.flipBit(file, int(info.Size()/2))
	check(os.Chtimes(w.path(file), info.ModTime(), info.ModTime()))
}

// unreadable returns the files of the versions that some run cannot restore.
func (w *world) unreadable() (files []string) {
	r := w.open()
	for _, run := range r.Runs() {
		for _, b := range must(r.Buckets(w.Context(), run)) {
			for e, err := range r.Versions(w.Context(), run, b.Name, "") {
				check(err)
				content, err := r.Open(w.Context(), e)
				if err == nil {
					_, err = io.Copy(io.Discard, content)
					check(content.Close())
				}
				if err != nil {
					files = append(files, e.Location())
				}
			}
		}
	}
	return slices.Compact(files)
}

// interruptRun fails a run before its commit, and returns the content files that it has sent.
func (w *world) interruptRun(refusedName string) []string {
	f := &faulty{}
	f.refuse = func(name string) error {
		if name == refusedName {
			return target.ErrBadName
		} else if len(f.sent) > 0 && strings.HasPrefix(name, runsFolder) {
			return errInjected
		}
		return nil
	}
	_, err := w.call(Write, f)
	w.equal("the run is interrupted", true, errors.Is(err, errInjected))
	return f.sent
}

func TestFullVerificationReadsTheFilesOfAnInterruptedRun(t *testing.T) {
	t.Parallel()
	inBothScopes(t, func(w *world) {
		w.export()
		w.put("versioned/a", "noncurrent")
		w.put("versioned/a", "current")
		w.put("versioned/refused", "refused")
		sent := w.interruptRun("versioned/refused")
		w.equal("sent files", 3, len(sent))
		for _, file := range sent {
			w.rot(file)
		}
		w.cfg.VerifyPercent = new(100.0)
		w.equal("files that are sent again", 3, len(w.exportTo(refusing("versioned/refused", target.ErrBadName))))
		w.expectNotice("of an interrupted run is damaged")
	})
}

func TestFullVerificationKeepsAnInterruptedRunsCopyOfLostContent(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	for name, isUnreadableAtFirst := range map[string]bool{"readable": false, "unreadable at first": true} {
		t.Run(name, func(t *testing.T) {
			inBothScopes(t, func(w *world) {
				w.export()
				content := strings.Repeat("noncurrent", 1000)
				lost := w.put("versioned/a", content)
				w.put("versioned/a", "current")
				before := w.live()
				sent := w.interruptRun("")
				w.loseBlock(lost)
				w.cfg.Client = w.cluster.Open(client.Config{}) // without cached blocks
				w.cfg.VerifyPercent = new(100.0)
				if isUnreadableAtFirst {
					i := slices.IndexFunc(sent, func(file string) bool { return must(os.Stat(w.path(file))).Size() >= int64(len(content)) })
					w.states[w.expectProblems(&faulty{rotten: sent[i]}, 2).Run] = before
				}
				w.states[w.expectProblems(&faulty{}, 0).Run] = before
				w.checkRuns()
			})
		})
	}
}

func TestDamageToEachFile(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	inBothScopes(t, func(w *world) {
		w.cfg.VerifyPercent, w.cfg.tuning.pageSize = nil, tinyPages
		w.putMany(9, 1, "content")
		w.put("versioned/a", "1")
		w.put("versioned/a", "2")
		w.export()
		w.cfg.Keep = 0
		files, stride := slices.Sorted(maps.Keys(w.files())), tier.Sample(7, 1, 1)
		for i := chance.New(w).IntN(stride); i < 2*len(files); i += stride {
			file := slices.Sorted(maps.Keys(w.files()))[i/2]
			if i%2 == 0 {
				w.rot(file)
			} else {
				check(os.Remove(w.path(file)))
			}
			var want []string
			if file[0] != '.' || strings.HasPrefix(file, versionsFolder) {
				want = []string{file}
			}
			w.equal("the cost of "+file, want, w.unreadable())
			w.equal("the check of copies names "+file, want == nil, strings.Contains(w.badCopies(), file))
			f := &faulty{}
			w.equal("damage counted for "+file, int64(1), w.expectProblems(f, 0).DamagedFiles)
			w.equal("sent", want, f.sent)
			w.equal("damage after the run", "[]", fmt.Sprint(w.unreadable(), w.badCopies()))
			check(os.RemoveAll(w.path(displacedFolder)))
			w.checkNoLeaks()
		}
	})
}

func TestRotInAFileThatOnlyAnOldRunHas(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	inBothScopes(t, func(w *world) {
		w.cfg.VerifyPercent = nil
		w.put("plain/a", "1")
		w.export()
		file := w.latestEntry("plain", "a").File
		w.put("plain/a", "2")
		w.export()
		for range 2 {
			w.rot(file)
			w.states[w.expectProblems(&faulty{}, 1).Run] = w.live()
			w.expectNotice(`"plain/a" cannot be restored`)
			w.states[w.expectProblems(&faulty{}, 1).Run] = w.live()
			w.rot(file) // An intact copy is back.
			w.export()
		}
	})
}

func TestSharesCoverAllFiles(t *testing.T) {
	tier.Need(t, tier.Full)
	const count = 1500
	w := newWorld(t)
	w.putMany(count, 1, "1")
	w.export()
	var verified int64
	w.cfg.Progress = func(p Progress) { verified = max(verified, p.Verified) }
	for range 2 {
		for _, file := range []string{"plain/0000/0000000", "plain/0000/0000700", "plain/0001/0001499"} {
			w.rot(file)
		}
		for range 3 {
			w.expectProblems(&faulty{}, 0)
		}
		w.cfg.Keep = 0
		must(w.call(Prune, &faulty{}))
		w.equal("damage after a round", []string(nil), w.unreadable())
	}
	w.equal("the largest share", int64(minVerifiedWeight/fileWeight), verified)
	w.cfg.VerifyPercent = new(100.0)
	w.expectProblems(&faulty{}, 0)
	w.equal("the whole", int64(count), verified)
}

func TestListingOmitsFiles(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	for _, unlisted := range []string{"plain/", versionsFolder} {
		w := newWorld(t)
		w.cfg.VerifyPercent = new(0.0)
		w.put("plain/same", "1")
		w.export()
		for _, content := range []string{"1", "2", "3"} {
			w.put("plain/changed", content)
			w.equal("sent", []string{"plain/changed"}, w.exportTo(&faulty{unlisted: unlisted}))
			w.equal("notices", "", w.notices)
		}
	}
}

func TestStoreRefusesARottenFile(t *testing.T) {
	t.Parallel()
	inBothScopes(t, func(w *world) {
		w.cfg.VerifyPercent = nil
		w.put("plain/a", "1")
		w.export()
		file := w.latestEntry("plain", "a").Location()
		w.equal("sent", []string{file}, w.exportTo(&faulty{rotten: file}))
		w.exportTo(&faulty{rotten: w.pages("plain")[0].File})
		w.expectNotice("restored from its other copy")
		w.put("plain/a", "2")
		w.expectProblems(&faulty{rotten: file}, 1)
		w.equal("the unreadable file stays", true, w.files()[file])
		w.expectProblems(&faulty{rotten: file}, 1)
	})
}
