package movein

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/protocol"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, content string) string {
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func TestCheckRefusesOnlyWhatCannotBeServed(t *testing.T) {
	large := newFSDrive(t)
	must(t, os.Truncate(write(t, filepath.Join(large, "films", "sparse"), ""), 1<<40))
	drives, _ := miniotest.Unpack(t, "four-drives")
	check := func(folder string) error {
		m, err := New(Config{Source: s3.MinIOFolders{Folders: []string{folder}}, HasMinIOData: true})
		must(t, err)
		return m.Check(t.Context())
	}
	must(t, check(large))
	err := check(drives[0])
	if refusal, ok := errors.AsType[*Refusal](err); !ok || !strings.Contains(strings.Join(refusal.Choices, " "), OnlineImport) {
		t.Errorf("got %v, want a refusal with the online import", err)
	}
	if _, err := New(Config{Choice: "skip"}); err == nil {
		t.Error("a choice without its code is accepted")
	}
}

func TestFreedStoreIsNotSetAside(t *testing.T) {
	drives, _ := miniotest.Unpack(t, "four-drives")
	for _, drive := range drives {
		must(t, os.Mkdir(filepath.Join(drive, StoreFolder), 0o700))
	}
	must(t, markFreed(drives[1:], 1))
	var unformatted protocol.ID
	m, err := New(Config{Source: s3.MinIOFolders{Folders: drives}, Choice: choiceFor("again", unformatted)})
	must(t, err)
	if err := m.SetAside(); err == nil || !strings.Contains(err.Error(), "only complete copy") || len(listWithPrefix(drives[0], OldStorePrefix)) > 0 {
		t.Errorf("got %v, want a refusal before any disk is renamed", err)
	}
}

func TestImportNoticesAFreeThatBeginsAfterIt(t *testing.T) {
	tier.Need(t, tier.CI)
	drive := t.TempDir()
	write(t, filepath.Join(drive, ".minio.sys", "format.json"), `{"version":"1","format":"fs","id":"a","fs":{"version":"2"}}`)
	must(t, os.Mkdir(filepath.Join(drive, StoreFolder), 0o700))
	write(t, filepath.Join(drive, "files", "a"), "stays")
	original := write(t, filepath.Join(drive, "files", "z"), "is freed")
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()
	m := s3.Import{Client: c, Source: s3.ImportSource{MinIO: &s3.MinIOFolders{Folders: []string{drive}}}, Parallel: 1, Delete: true}
	problems := ""
	m.Problem = func(p s3.ImportProblem) { problems += p.Name + ": " + p.What + "\n" }
	must(t, m.Run(t.Context()))

	must(t, os.Remove(original))
	m.Progress = func(p s3.ImportProgress) {
		if p.Present > 0 {
			if err := markFreed([]string{drive}, 1); err != nil {
				t.Error(err)
			}
		}
	}
	must(t, m.Run(t.Context()))
	if _, err := c.Stat(t.Context(), "files", "z"); err != nil || !strings.Contains(problems, "leave out --delete") {
		t.Errorf("the only copy must stay: %v\n%s", err, problems)
	}
}

func TestClientsWaitBeforeRun(t *testing.T) {
	m, err := New(Config{HasMinIOData: true})
	must(t, err)
	if m.Obstacle() == nil {
		t.Error("clients are admitted before the move")
	}
}

func TestLossesAreIdentifiedByTheirItems(t *testing.T) {
	sum := func(items ...string) uint64 {
		var lost losses
		for _, item := range items {
			lost.add(item, "damaged")
		}
		return lost.sum
	}
	if sum("a", "b") != sum("b", "a") || sum("a", "b") == sum("a", "c") {
		t.Error("the sum must depend on the items, and not on their order")
	}
}

func TestTimeLeftFollowsTheRecentSpeed(t *testing.T) {
	p := &progress{}
	p.add(s3.ImportProgress{Bucket: "earlier", Present: 50, PresentBytes: 50e9})
	var now time.Time
	var read int64
	for _, bytesPerSecond := range []int64{100e6, 10e6} {
		for range maxSamples {
			now = now.Add(time.Second)
			read += bytesPerSecond
			p.add(s3.ImportProgress{Bucket: "current", ReadBytes: read})
			p.sample(now)
		}
		if got, want := p.estimateSeconds(size{Bytes: 10e9}), 10e9/bytesPerSecond; got < want || got > want+1 {
			t.Errorf("at %d bytes a second: got %d seconds, want %d", bytesPerSecond, got, want)
		}
	}
}

func TestMoveYieldsOnlyToBusyClients(t *testing.T) {
	for took, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		m := &Mover{}
		m.load.began = time.Now().Add(-time.Minute)
		m.NoteRequest(s3.Served{Took: took})
		if got := m.load.isHigh(); got != want {
			t.Errorf("requests took %v of a minute: yields is %t", took, got)
		}
	}
}

func TestPlanSparesChangedAndLinkedFiles(t *testing.T) {
	drive, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	drives := []string{drive}
	same, changed := write(t, filepath.Join(drive, "b", "x", "same"), "1"), write(t, filepath.Join(drive, "b", "changed"), "1")
	must(t, os.Symlink("b", filepath.Join(drive, "link")))
	if _, err := describeFile(drives, filepath.Join(drive, "link", "changed")); err == nil {
		t.Error("a file behind a link can be planned")
	}
	plan, err := createPlan(drives, false)
	must(t, err)
	for _, path := range []string{same, changed} {
		e, err := describeFile(drives, path)
		must(t, err)
		must(t, plan.Encode(e))
	}
	must(t, plan.finish())
	write(t, changed, "longer")
	_, err = executePlan(t.Context(), drives, plan.id, func() error { return nil }, nil)
	if left := listWithPrefix(filepath.Join(drive, "b"), ""); !errors.Is(err, errPlanOutdated) || len(left) != 1 || left[0] != changed {
		t.Errorf("%v; left %s", err, left)
	}
}

func TestNoRefusalLeadsBackToAFreedMinIO(t *testing.T) {
	drive := t.TempDir()
	m := &Mover{cfg: Config{Source: s3.MinIOFolders{Folders: []string{drive}}}}
	must(t, os.Mkdir(filepath.Join(drive, StoreFolder), 0o700))
	expect := func(hasFreed bool, err error, advice ...string) {
		said := err.Error() + strings.Join(err.(*Refusal).Choices, "\n")
		for _, part := range advice {
			if strings.Contains(said, part) == hasFreed || strings.Contains(said, "Do not start MinIO") != hasFreed {
				t.Errorf("freed: %t; wrong about %q:\n%s", hasFreed, part, said)
			}
		}
	}
	for _, hasFreed := range []bool{false, true} {
		expect(hasFreed, (&run{Mover: m}).refuseLostSettings(losses{}, "skip-00000000"), "unchanged", OnlineImport)
		expect(hasFreed, m.refuseUnreadable(t.Context(), os.ErrPermission), "unchanged", OnlineImport)
		must(t, markFreed([]string{drive}, 1))
	}
}
