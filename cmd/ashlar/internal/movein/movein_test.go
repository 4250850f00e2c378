package movein

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/miniofolder/miniotest"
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

func TestCheckLeadsToTheOnlineImport(t *testing.T) {
	large := t.TempDir()
	write(t, filepath.Join(large, ".minio.sys", "format.json"), `{"version":"1","format":"fs","id":"a","fs":{"version":"2"}}`)
	must(t, os.Truncate(write(t, filepath.Join(large, "films", "sparse"), ""), 1<<40))
	drives, _ := miniotest.Unpack(t, "four-drives")
	check := func(folder, choice string) error {
		m, err := New(Config{Source: s3.MinIOFolders{Folders: []string{folder}}, HasMinIOData: true, Choice: choice})
		must(t, err)
		return m.Check(t.Context(), slog.New(slog.DiscardHandler))
	}
	for folder, cause := range map[string]string{large: "would wait more than", drives[0]: "drives"} {
		err := check(folder, "")
		refusal, ok := errors.AsType[*Refusal](err)
		if !ok || !strings.Contains(err.Error(), cause) || !strings.Contains(strings.Join(refusal.Choices, " "), OnlineImport) {
			t.Errorf("got %v, want a refusal with %q and the online import", err, cause)
		}
	}
	must(t, check(large, anyway))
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
		var out outcome
		for _, item := range items {
			out.addLoss(item, "damaged")
		}
		return out.lostSum
	}
	if sum("a", "b") != sum("b", "a") || sum("a", "b") == sum("a", "c") {
		t.Error("the sum must depend on the items, and not on their order")
	}
}

func TestTimeLeftIgnoresAnEarlierStart(t *testing.T) {
	p := &progress{total: size{100, 100e9}}
	p.add(s3.ImportProgress{Bucket: "a", Present: 50, PresentBytes: 50e9})
	p.add(s3.ImportProgress{Bucket: "b", Copied: 1, ReadBytes: 1e9})
	p.add(s3.ImportProgress{Bucket: "b", Copied: 25, ReadBytes: 25.1e9})
	if got, _ := p.describe(630 * time.Second); !strings.Contains(got, "75% done, about 10 minutes left") {
		t.Error(got)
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
	err = executePlan(t.Context(), drives, plan.id, func() error { return nil })
	if left := listWithPrefix(filepath.Join(drive, "b"), ""); !errors.Is(err, errPlanOutdated) || len(left) != 1 || left[0] != changed {
		t.Errorf("%v; left %s", err, left)
	}
}

func TestNoRefusalLeadsBackToAFreedMinIO(t *testing.T) {
	drive := t.TempDir()
	m := &Mover{cfg: Config{Source: s3.MinIOFolders{Folders: []string{drive}}}}
	must(t, os.Mkdir(filepath.Join(drive, StoreFolder), 0o700))
	must(t, os.Mkdir(filepath.Join(drive, OldStorePrefix+"1"), 0o700))
	expect := func(hasFreed bool, err error, advice ...string) {
		said := err.Error() + strings.Join(err.(*Refusal).Choices, "\n")
		for _, part := range advice {
			if strings.Contains(said, part) == hasFreed || strings.Contains(said, "Do not start MinIO") != hasFreed {
				t.Errorf("freed: %t; wrong about %q:\n%s", hasFreed, part, said)
			}
		}
	}
	for _, hasFreed := range []bool{false, true} {
		full := m.refuseSpace(size{}, demand{Redundancy: replicate(1)}, volume{0: {folders: 1}}, "free-00000000")
		expect(hasFreed, full, "unchanged", OnlineImport, "rename it")
		expect(hasFreed, m.refuseUnreadable(t.Context(), os.ErrPermission), "unchanged", OnlineImport)
		must(t, markFreed([]string{drive}, 1))
	}
}
