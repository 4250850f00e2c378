package export

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/lastrun"
	"github.com/ashlar/ashlar/internal/backup/exportrecord"
	"github.com/ashlar/ashlar/protocol"
)

func (w *world) acceptLosses() (maxLost uint64) {
	_, maxLost, err := lastrun.Dismiss(w.Context(), w.c, w.dir)
	check(err)
	return maxLost
}

// loseFile exports an object, and then removes it from the cluster and the target. putBack restores the file.
func (w *world) loseFile(object string) (putBack func()) {
	w.put(object, object)
	must(w.call(Write, &faulty{}))
	file := w.path(w.latestEntry("plain", strings.TrimPrefix(object, "plain/")).File)
	w.delete(object)
	must(w.call(Write, &faulty{}))
	stored := must(os.ReadFile(file))
	check(os.Remove(file))
	percent := w.cfg.VerifyPercent
	w.cfg.VerifyPercent = new(100.0)
	w.expectProblems(&faulty{}, 1)
	w.expectNotice("--warnings")
	w.cfg.VerifyPercent = percent
	return func() { check(os.WriteFile(file, stored, 0o600)) }
}

func (w *world) countRecordedDamage() (files uint64) {
	for o, err := range w.c.List(w.Context(), protocol.GatewayBucket, client.WithPrefix(exportrecord.Prefix)) {
		check(err)
		files += exportrecord.Decode(o.Name, o.UserMetadata[exportrecord.Key]).GetDamagedFiles()
	}
	return files
}

func TestALossFailsEachRunUntilItEnds(t *testing.T) {
	t.Parallel()
	inBothScopes(t, func(w *world) {
		w.put("plain/stays", "1")
		putBack := w.loseFile("plain/returns")
		w.expectProblems(&faulty{}, 1)
		w.expectNotice("has lost 1 file")
		w.equal("the damage in the record", uint64(1), w.countRecordedDamage())
		must(lastrun.Forget(w.Context(), w.c, w.dir))
		w.expectProblems(&faulty{}, 1)
		w.equal("the damage in a new record", uint64(1), w.countRecordedDamage())
		putBack()
		w.expectProblems(&faulty{}, 0)

		w.acceptLosses() // That covers no later loss.
		w.loseFile("plain/accepted")
		w.expectProblems(&faulty{}, 1)
		w.acceptLosses()
		w.expectProblems(&faulty{}, 0)
		w.equal("the damage after its acceptance", uint64(0), w.countRecordedDamage())
		must(lastrun.Forget(w.Context(), w.c, w.dir))
		w.expectProblems(&faulty{}, 0)

		w.loseFile("plain/expires")
		w.expectProblems(&faulty{}, 1)
		w.expectNotice("has lost 2 files")
		w.cfg.Keep = 0
		w.expectProblems(&faulty{}, 0)
	})
}

func TestALostRunFailsEachRunUntilItIsAccepted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.export()
	w.export()
	file := w.open().Runs()[0].Buckets.File
	check(os.Remove(w.path(file)))
	check(os.Remove(w.path(copyOf(file))))
	for range 2 {
		w.expectProblems(&faulty{}, 1)
		w.expectNotice("run 1 cannot be restored")
	}
	w.acceptLosses()
	w.expectProblems(&faulty{}, 0)
}

func TestAcceptingOneDiskLeavesAnotherAtItsPath(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.loseFile("plain/a")
	first := w.dir + ".first"
	check(os.Rename(w.dir, first))
	check(os.Mkdir(w.dir, 0o700))
	must(lastrun.Forget(w.Context(), w.c, w.dir))
	w.loseFile("plain/b")
	w.acceptLosses()
	check(os.RemoveAll(w.dir))
	check(os.Rename(first, w.dir))
	w.expectProblems(&faulty{}, 1)
}

func TestLostIdentitiesFailEachRunUntilTheyAreAccepted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.Identities, w.cfg.AllowUnencrypted = secretIdentities, true
	w.export()
	lose := func() {
		file := w.open().Runs()[0].Identities.File
		check(os.Remove(w.path(file)))
		check(os.Remove(w.path(copyOf(file))))
	}
	lose()
	w.expectProblems(&faulty{}, 0) // It writes the same file again.
	w.equal("identities", "secret", string(must(w.open().Identities(w.Context(), w.open().Runs()[0]))))

	lose()
	w.cfg.Identities = func(context.Context, *client.Client) ([]byte, []string, error) { return []byte("changed"), nil, nil }
	for range 2 {
		w.expectProblems(&faulty{}, 1)
		w.expectNotice("the keys and identities of run 1 cannot be restored")
	}
	w.equal("the accepted files", uint64(1), w.acceptLosses())
	w.expectProblems(&faulty{}, 0)
	w.equal("the accepted files without a loss", uint64(0), w.acceptLosses())
}

func TestARefusedFileFailsTheRunThatMeetsIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, name := range []string{"a", "b", "c"} {
		w.put("plain/"+name, name)
	}
	w.export()
	w.expectProblems(&faulty{forbidden: "plain/b"}, 1)
	w.expectNotice("--verify 0")
	w.equal("the name after which the next share begins", "c", w.open().manifest.Catalogs["plain"].Verified)
	w.expectProblems(&faulty{}, 0)
	w.cfg.VerifyPercent = new(0.0)
	w.expectProblems(&faulty{forbidden: "plain/b"}, 0)
}
