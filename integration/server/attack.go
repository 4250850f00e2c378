package server

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

const (
	attackWorkers = 16
	// Of so many objects, one is too large to be inline, and one is read back.
	attackSample = 25
	ransomNote   = "RANSOM.txt"
)

// Attack is ransomware with a stolen key, which damages a bucket through S3 while an honest program writes to it.
type Attack struct {
	t             *testing.T
	bucket        string
	objects       int
	honest, thief *s3test.Client
	// before has the ETags of all objects before the attack, and uploads those that the honest program has added since.
	before, uploads map[string]string
	// thiefEnded gets the error that has stopped the thief.
	thiefEnded  chan error
	stopUploads func()
	// Began is the start of the second in which the attack began, or an earlier one without changes.
	Began time.Time
}

// NewAttack fills a bucket with objects named 2026/00000.jpg and so on.
func NewAttack(t *testing.T, bucket string, objects int, honest, thief *s3test.Client) *Attack {
	t.Helper()
	for _, c := range []*s3test.Client{honest, thief} {
		c.HTTP.Transport.(*http.Transport).MaxIdleConnsPerHost = attackWorkers
	}
	a := &Attack{t: t, bucket: bucket, objects: objects, honest: honest, thief: thief, uploads: map[string]string{}}
	wait.Until(t, "the gateway takes objects", func() bool { return a.put(honest, namePhoto(0), makePhoto(0)) == nil })
	a.forEach(func(n int) error { return a.put(honest, namePhoto(n), makePhoto(n)) })
	if a.before = a.list(); len(a.before) != objects {
		t.Fatalf("the bucket has %d objects, not %d", len(a.before), objects)
	}
	return a
}

func namePhoto(n int) string { return fmt.Sprintf("2026/%05d.jpg", n) }

func makePhoto(n int) string {
	if n%attackSample == 0 {
		return strings.Repeat(namePhoto(n), 5000)
	}
	return namePhoto(n)
}

func (a *Attack) put(c *s3test.Client, name, content string) error {
	_, err := send(a.t.Context(), c, s3test.Request{Method: http.MethodPut, Path: "/" + a.bucket + "/" + name, Body: []byte(content)})
	return err
}

func (a *Attack) forEach(do func(n int) error) {
	a.t.Helper()
	var workers sync.WaitGroup
	errs := make([]error, attackWorkers)
	for w := range errs {
		workers.Go(func() {
			for n := w; n < a.objects && errs[w] == nil; n += attackWorkers {
				errs[w] = do(n)
			}
		})
	}
	workers.Wait()
	a.check(errors.Join(errs...))
}

func (a *Attack) check(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// awaitNextSecond separates two changes, because restores go by whole seconds.
func awaitNextSecond(t *testing.T) time.Time {
	next := time.Now().Truncate(time.Second).Add(time.Second)
	wait.Until(t, "the next second", func() bool { return time.Now().After(next) })
	return next
}

// Strike overwrites half of the objects, and deletes the others. Afterwards both the thief and the honest program go on
// writing, until AwaitRefusal.
func (a *Attack) Strike() {
	a.t.Helper()
	a.Began = awaitNextSecond(a.t)
	a.check(a.put(a.thief, namePhoto(0), "encrypted"))
	a.check(a.put(a.thief, ransomNote, "pay"))
	a.startUploads()
	awaitNextSecond(a.t) // so that the time of no later row will do for the restore
	a.forEach(func(n int) error {
		if n%2 == 0 {
			return a.put(a.thief, namePhoto(n), "encrypted "+namePhoto(n))
		}
		resp, err := a.thief.Do(a.t.Context(), s3test.Request{Method: http.MethodDelete, Path: "/" + a.bucket + "/" + namePhoto(n)})
		if err == nil && resp.Status != http.StatusNoContent {
			err = fmt.Errorf("deleting %s: %d %s", namePhoto(n), resp.Status, resp.Body)
		}
		return err
	})
	a.thiefEnded = make(chan error, 1)
	go func() {
		a.thiefEnded <- a.repeat(func() error { return a.put(a.thief, ransomNote, "pay now") })
	}()
}

// repeat calls write a few times a second, until it fails. It does so at the latest when the test ends.
func (a *Attack) repeat(write func() error) error {
	for tick := time.Tick(200 * time.Millisecond); ; <-tick {
		if err := write(); err != nil {
			return err
		}
	}
}

func (a *Attack) startUploads() {
	var mustStop atomic.Bool
	stopped, ended := errors.New("stopped"), make(chan error, 1)
	go func() {
		ended <- a.repeat(func() error {
			isLast, name := mustStop.Load(), fmt.Sprintf("uploads/%d.jpg", len(a.uploads))
			resp, err := a.honest.Do(a.t.Context(), s3test.Request{Method: http.MethodPut, Path: "/" + a.bucket + "/" + name, Body: []byte(name)})
			if err != nil {
				return err
			}
			if resp.Status != http.StatusOK {
				return fmt.Errorf("the honest program gets %d %s", resp.Status, resp.Body)
			}
			if a.uploads[name] = resp.Header.Get("ETag"); isLast {
				return stopped
			}
			return nil
		})
	}()
	a.stopUploads = func() {
		mustStop.Store(true)
		if err := <-ended; !errors.Is(err, stopped) {
			a.t.Fatal(err)
		}
	}
}

// AwaitRefusal waits until the thief is refused. The honest program then writes once more, and stops.
func (a *Attack) AwaitRefusal() {
	a.t.Helper()
	wait.Until(a.t, "the thief is refused", func() bool { return len(a.thiefEnded) > 0 })
	if err := <-a.thiefEnded; !strings.Contains(err.Error(), ": 403 ") {
		a.t.Fatal(err)
	}
	a.stopUploads()
}

// CheckRestored fails the test unless the bucket is exactly as it was before the attack.
func (a *Attack) CheckRestored() {
	a.t.Helper()
	a.checkObjects(a.before)
}

// CheckRestoredWithUploads is CheckRestored for a bucket that must also have all that the honest program has written.
func (a *Attack) CheckRestoredWithUploads() {
	a.t.Helper()
	want := maps.Clone(a.before)
	maps.Copy(want, a.uploads)
	a.checkObjects(want)
}

func (a *Attack) checkObjects(want map[string]string) {
	a.t.Helper()
	got := a.list()
	for _, names := range []map[string]string{want, got} {
		for name := range names {
			if got[name] != want[name] {
				a.t.Fatalf("%s has the ETag %q, not %q; the bucket has %d objects, and should have %d", name, got[name], want[name], len(got), len(want))
			}
		}
	}
	for n := 0; n < a.objects; n += attackSample {
		content, err := send(a.t.Context(), a.honest, s3test.Request{Method: http.MethodGet, Path: "/" + a.bucket + "/" + namePhoto(n)})
		if err != nil || string(content) != makePhoto(n) {
			a.t.Fatalf("%s has other content, of %d bytes: %v", namePhoto(n), len(content), err)
		}
	}
}

// list returns the ETags of all objects by their names.
func (a *Attack) list() map[string]string {
	a.t.Helper()
	all := map[string]string{}
	for query := (url.Values{"list-type": {"2"}}); ; {
		body, err := send(a.t.Context(), a.honest, s3test.Request{Method: http.MethodGet, Path: "/" + a.bucket, Query: query})
		a.check(err)
		var page struct {
			Contents              []struct{ Key, ETag string }
			NextContinuationToken string
		}
		a.check(xml.Unmarshal(body, &page))
		for _, o := range page.Contents {
			all[o.Key] = o.ETag
		}
		if page.NextContinuationToken == "" {
			return all
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

// CreateKey makes a key with these permissions, and returns a client of the gateway for it.
func (m *Machine) CreateKey(gateway Started, name, allow string) *s3test.Client {
	m.t.Helper()
	var key struct{ ID, Secret string }
	if err := json.Unmarshal([]byte(m.Run("key", "create", "--name", name, "--allow", allow, "-o", "json")), &key); err != nil {
		m.t.Fatal(err)
	}
	return m.S3(gateway, s3.OneKey{ID: key.ID, Secret: key.Secret})
}
