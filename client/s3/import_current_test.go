package s3_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
)

func testImportRepeated(t *testing.T, w *importWorld) {
	const withheld = "deleted here after the last import"
	at := "/" + w.bucket
	for _, name := range []string{"erased", "failed", "kept", "replaced"} {
		w.put(name, "content")
	}
	w.setFault(func(_ http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
		if r.URL.Path == at+"/failed" {
			ans.Code = http.StatusForbidden
		}
		return false
	})
	w.run(s3.Import{}, s3.ImportProgress{Copied: 3}, "403")
	w.fault.Store(nil)
	w.put("replaced", "again")
	w.run(s3.Import{}, s3.ImportProgress{Copied: 2, Present: 2})

	w.to.must(204, "DELETE", at+"/erased", "")
	w.run(s3.Import{DryRun: true}, s3.ImportProgress{Present: 3}, withheld)
	w.run(s3.Import{}, s3.ImportProgress{Present: 3}, withheld)
	w.putDated(t, "later", time.Now().Add(time.Minute))
	w.run(s3.Import{Delete: true}, s3.ImportProgress{Copied: 1, Unchecked: 1, Present: 3}, withheld)
	w.to.must(404, "GET", at+"/erased", "")
	w.run(s3.Import{Overwrite: true}, s3.ImportProgress{Copied: 1, Present: 4})

	// The expiry of an old object does not hold back one that is older than the newest copy.
	w.putDated(t, "expired", time.Now().AddDate(0, -1, 0))
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1, Unchecked: 1, Present: 5})
	w.to.must(204, "DELETE", at+"/expired", "")
	w.from.must(204, "DELETE", at+"/expired", "")
	w.put("meanwhile", "content")
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1, Present: 5})
}

// testImportKilled reads the object between any two of its versions, which is what a killed import leaves.
func testImportKilled(t *testing.T, w *importWorld) {
	at := "/" + w.bucket + "/a"
	w.enableVersioning()
	w.put("a", "first")
	w.put("a", "second")
	w.from.must(204, "DELETE", at, "")
	w.put("a", "third")
	last := w.put("a", "current")
	var refusesLast atomic.Bool
	w.setFault(func(_ http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
		if !readsContent(r) {
			return false
		}
		if here := w.to.do("GET", at, ""); here.status != http.StatusServiceUnavailable {
			t.Errorf("between two versions, the object reads %d %q", here.status, here.body)
		}
		if refusesLast.Load() && r.URL.Query().Get("versionId") == last {
			ans.Code = http.StatusForbidden
		}
		return false
	})
	refusesLast.Store(true)
	w.run(s3.Import{}, s3.ImportProgress{Copied: 4}, "403")
	refusesLast.Store(false)
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1, Present: 4})
	w.fault.Store(nil)
	w.wantSame()

	// The source has a provisional delete marker of its own, below a client's version.
	imported := client.Import{VersionID: "old", Modified: time.Now(), Noncurrent: true}
	w.from.check(w.from.c.Put(t.Context(), w.bucket, "b", http.NoBody, client.Importing(imported)))
	w.put("b", "current")
	w.run(s3.Import{}, s3.ImportProgress{Copied: 2, Unchecked: 1, Present: 5})
	w.run(s3.Import{}, s3.ImportProgress{Present: 7})
}

// The source is itself the target of an unfinished import, so its newest version is a provisional delete marker.
func testImportOfUnfinishedImport(t *testing.T, w *importWorld) {
	w.enableVersioning()
	date := time.Now().AddDate(0, 0, -30)
	put := func(name string, m client.Import) {
		w.from.check(w.from.c.Put(t.Context(), w.bucket, name, http.NoBody, client.Importing(m)))
	}
	put("a", client.Import{VersionID: "1", Modified: date, Noncurrent: true})
	put("b", client.Import{VersionID: "1", Modified: date.Add(2 * time.Second)})
	w.run(s3.Import{}, s3.ImportProgress{Copied: 2, Unchecked: 2, Present: 1})
	put("a", client.Import{VersionID: "2", Modified: date.Add(time.Second)})
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1, Unchecked: 1, Present: 2})
	w.wantSame()
}

// putDated gives the source an object with this date, whose ETag is no MD5.
func (w *importWorld) putDated(t *testing.T, name string, date time.Time) {
	w.from.check(w.from.c.Put(t.Context(), w.bucket, name, http.NoBody, client.Importing(client.Import{Modified: date})))
}

// importModel changes a few objects at random, and compares what clients read at both ends after each import.
type importModel struct {
	*importWorld
	t   *testing.T
	rng *rand.Rand
	// unreadable has the ids of the versions that the source refuses to send.
	unreadable sync.Map
	// versions has the source's version ids by name, oldest first.
	versions map[string][]string
	// mayBeHidden has the names that have had a locked or an unreadable version.
	mayBeHidden map[string]bool
}

const importModelNames = 6

func testImportCurrent(t *testing.T, w *importWorld) {
	if wrong := findWrongImport(t, w, s3.Import{}, tier.Sample(25, 100, 1000)); wrong != "" {
		t.Fatal(wrong)
	}
}

func testImportCurrentMutant(t *testing.T, w *importWorld) {
	wrong := findWrongImport(t, w, s3.IgnoringCurrent(s3.Import{}), 500)
	if wrong == "" {
		t.Fatal("the model does not notice an import that leaves outdated versions current")
	}
	t.Log(wrong)
}

func findWrongImport(t *testing.T, w *importWorld, run s3.Import, rounds int) (wrong string) {
	m := &importModel{importWorld: w, t: t, rng: rand.New(rand.NewPCG(chance.Seed(t), 1)), versions: map[string][]string{}, mayBeHidden: map[string]bool{}}
	w.enableVersioning()
	w.from.must(200, "PUT", "/"+w.bucket+"?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	w.setFault(func(_ http.ResponseWriter, r *http.Request, ans *httptest.ResponseRecorder) bool {
		if _, isUnreadable := m.unreadable.Load(r.URL.Query().Get("versionId")); isUnreadable && readsContent(r) {
			ans.Code = http.StatusForbidden
		}
		return false
	})
	for round := range rounds {
		for range m.rng.IntN(8) {
			m.change()
		}
		reported := map[string]bool{}
		run.Delete, run.SkipFailed = true, m.rng.IntN(4) == 0
		run.Problem = func(p s3.ImportProblem) { reported[p.Name] = true }
		if err := w.connect(run).Run(t.Context(), s3.ImportPlace{Bucket: w.bucket}); err != nil {
			t.Fatal(err)
		}
		if wrong := m.compare(reported); wrong != "" {
			return fmt.Sprintf("round %d: %s", round, wrong)
		}
	}
	return ""
}

func (m *importModel) change() {
	number := m.rng.IntN(importModelNames)
	name, content := fmt.Sprint(number), fmt.Sprint(m.rng.Uint64())
	ids, isTroubled := m.versions[name], number < importModelNames/2
	var id string
	switch choice := m.rng.IntN(16); {
	case choice < 2:
		id = m.from.must(204, "DELETE", "/"+m.bucket+"/"+name, "").header.Get("X-Amz-Version-Id")
	case choice < 8 && len(ids) > 0:
		at := max(0, len(ids)-1-m.rng.IntN(4)/3)
		if err := m.from.c.Delete(m.t.Context(), m.bucket, name, client.WithVersionID(ids[at]), client.BypassingGovernance()); err != nil {
			m.t.Fatal(err)
		}
		m.versions[name] = slices.Delete(ids, at, at+1)
		return
	case choice == 8:
		m.unreadable.Clear()
		return
	case choice < 10 && isTroubled:
		until := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
		id = m.put(name, content, "X-Amz-Object-Lock-Mode", "GOVERNANCE", "X-Amz-Object-Lock-Retain-Until-Date", until)
		m.mayBeHidden[name] = true
	case choice < 13 && isTroubled:
		id = m.put(name, content)
		m.unreadable.Store(id, true)
		m.mayBeHidden[name] = true
	default:
		id = m.put(name, content)
	}
	m.versions[name] = append(ids, id)
}

// compare accepts an object that is hidden here only if it has a cause, and the import has reported it.
func (m *importModel) compare(reported map[string]bool) (wrong string) {
	theirs, ours := m.listCurrent(m.from), m.listCurrent(m.to)
	for number := range importModelNames {
		name := fmt.Sprint(number)
		there, here := m.from.do("GET", "/"+m.bucket+"/"+name, ""), m.to.do("GET", "/"+m.bucket+"/"+name, "")
		switch {
		case here.status == http.StatusNotFound && m.mayBeHidden[name] && reported[name]:
			delete(theirs, name)
		case here.status != there.status, here.status == http.StatusOK && here.body != there.body:
			return fmt.Sprintf("%s reads %d %.20q, and %d %.20q at the source", name, here.status, here.body, there.status, there.body)
		}
	}
	if !maps.Equal(theirs, ours) {
		return fmt.Sprintf("the bucket lists %v, and %v at the source", ours, theirs)
	}
	return ""
}

func (m *importModel) listCurrent(w *world) map[string]string {
	ids := map[string]string{}
	for e, err := range w.c.List(m.t.Context(), m.bucket) {
		ids[e.Name] = w.check(e.Object, err).VersionID
	}
	return ids
}

func TestMoveHidesWhatIsBelowASkippedVersion(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newMoveBed(t, func(b *moveBed) {
		parts, err := filepath.Glob(filepath.Join(b.drive, "versioned", "a", "*", "part.1"))
		b.succeed(err)
		b.succeed(os.WriteFile(parts[0], make([]byte, 40_032), 0o600))
	})
	o, err := b.store.Object(t.Context(), "versioned", "a")
	b.succeed(err)
	for _, v := range o.Versions[2:] { // The damaged version becomes current.
		b.must(204, "DELETE", "/versioned/a?versionId="+v.ID, "")
	}
	for pass, skips := range []bool{false, true, true} {
		b.succeed(s3.Import{Client: b.c, Move: b.move, SkipFailed: skips}.Run(t.Context(), s3.ImportPlace{Bucket: "versioned"}))
		if got, want := b.countCopies("/versioned/a"), min(pass+1, 2); got != want {
			t.Fatalf("pass %d leaves %d versions, not %d", pass, got, want)
		}
	}
	b.succeed(b.move.Keep(t.Context(), "versioned", "a"))
	b.succeed(b.move.Pass(t.Context(), moving.Position{Bucket: "versioned", Name: "deleted"}))
	b.succeed(b.move.Finish(t.Context(), "versioned"))
	b.must(404, "GET", "/versioned/a", "")
	b.must(200, "GET", "/versioned/a?versionId=null", "")
}
