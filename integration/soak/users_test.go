//go:build scenarios && linux

package soak

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/text"
)

const (
	night         = 10 * time.Second
	keptNights    = 7
	lockedFor     = 3 * night
	forkEvery     = 4 * night
	builders      = 3
	keptArtefacts = 100
	keptArchives  = 30
	keptDocuments = 100
)

// user repeats one step, at a steady pace.
type user struct {
	*ledger
	every time.Duration
	step  func(n int)
	steps atomic.Int64
}

type users struct {
	t        *testing.T
	site     *site
	random   *rand.Rand
	gateways []*s3test.Client
	totals   totals
	all      []*user
	vault    *ledger
	receiver string
	// unreported has the paths of the documents whose event has not arrived.
	unreported sync.Map
}

func newUsers(t *testing.T, s *site) *users {
	u := &users{t: t, site: s, random: chance.New(t)}
	for _, h := range s.hosts {
		u.gateways = append(u.gateways, h.S3(h.started, s.key))
	}
	u.startReceiver()
	createBuckets(t, s.hosts[0].Machine, u.receiver)
	u.vault = u.lockForYears(u.gateways)
	u.addBackups()
	for i := range builders {
		u.addBuilder(i)
	}
	u.addArchivist()
	u.addAuthor()
	return u
}

func (u *users) newLedger(bucket, prefix string) *ledger {
	return &ledger{
		t: u.t, random: rand.New(rand.NewPCG(u.random.Uint64(), 0)), gateways: u.gateways, totals: &u.totals, checker: u.site.checker,
		bucket: bucket, prefix: prefix, current: map[string]digest{}, late: map[string][]digest{},
	}
}

func (u *users) add(l *ledger, every time.Duration, step func(n int)) {
	u.all = append(u.all, &user{ledger: l, every: every, step: step})
}

// start runs all users. stop lets each finish its step, so that the ledgers stay exact.
func (u *users) start() (stop func()) {
	ctx, cancel := context.WithCancel(u.t.Context())
	var running sync.WaitGroup
	for _, one := range u.all {
		running.Go(func() {
			pace := time.NewTicker(one.every)
			defer pace.Stop()
			for ; ; one.steps.Add(1) {
				select {
				case <-pace.C:
					one.step(int(one.steps.Load()))
				case <-ctx.Done():
					return
				}
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// awaitProgress waits until each user has begun and finished another step.
func (u *users) awaitProgress() {
	var goals []int64
	for _, one := range u.all {
		goals = append(goals, one.steps.Load()+2)
	}
	u.site.waitFor("all users to make progress", func() error {
		for i, one := range u.all {
			if one.steps.Load() < goals[i] {
				return fmt.Errorf("the user of %s is stuck", one.path(""))
			}
		}
		return nil
	})
}

func makeContent(seed uint64, size int) []byte {
	var key [32]byte
	binary.BigEndian.PutUint64(key[:], seed)
	content := make([]byte, size)
	_, _ = rand.NewChaCha8(key).Read(content)
	return content
}

func lockFor(d time.Duration) http.Header {
	return http.Header{"X-Amz-Object-Lock-Mode": {"COMPLIANCE"}, "X-Amz-Object-Lock-Retain-Until-Date": {time.Now().Add(d).UTC().Format(time.RFC3339)}}
}

// lockForYears stores what outlasts the soak.
func (u *users) lockForYears(gateways []*s3test.Client) *ledger {
	l := u.newLedger(backups, "vault/")
	l.gateways = gateways
	for i, size := range []int{100, 100 << 10, 5 << 20} {
		l.put(fmt.Sprint(i), makeContent(uint64(i), size), lockFor(7*365*24*time.Hour))
	}
	return l
}

// addBackups stores a locked dump each night that differs a little from the last, and prunes the old ones by version.
// Lifecycle rules prune the versions of its catalog.
func (u *users) addBackups() {
	l, catalog := u.newLedger(backups, "dumps/"), u.newLedger(backups, "catalog")
	dump := makeContent(l.random.Uint64(), 12<<20)
	u.add(l, night, func(n int) {
		const changed = 50 << 10
		from, to := l.random.IntN(len(dump)-changed), l.random.IntN(len(dump)-changed)
		dump = slices.Insert(slices.Delete(dump, from, from+changed), to, makeContent(l.random.Uint64(), changed)...)
		l.put(fmt.Sprint(n), dump, lockFor(lockedFor))
		l.verify(l.pick())
		l.keep(keptNights)
		for _, v := range l.listVersions() {
			if _, isKept := l.current[strings.TrimPrefix(v.Key, l.prefix)]; !isKept {
				l.purge(v)
			}
		}
		l.abortUploads()
	})
	u.add(catalog, night, func(int) {
		catalog.put("", makeContent(catalog.random.Uint64(), 30<<10), nil)
		catalog.verify("")
	})
}

// addBuilder churns the cache under names that never return. Some artefacts have the content of an earlier one.
func (u *users) addBuilder(number int) {
	l := u.newLedger(cache, fmt.Sprint(number, "/"))
	u.add(l, 500*time.Millisecond, func(n int) {
		seed := l.random.Uint64()
		if n%4 == 0 {
			seed %= 500
		}
		l.put(fmt.Sprintf("%016x", l.random.Uint64()), makeContent(seed, 200<<(seed%12)), nil)
		l.verify(l.pick())
		l.keep(keptArtefacts)
		if n%50 == 0 {
			l.verifyListing()
		}
		if n%500 == 0 && number == 0 {
			l.waitForResponse(s3test.Request{Method: http.MethodPut, Path: l.path("above-the-quota"), Body: make([]byte, cacheQuota+1)}, http.StatusForbidden)
		}
	})
}

// addArchivist deletes at random, so that stripes lose some of their blocks and are coded again.
func (u *users) addArchivist() {
	l := u.newLedger(archive, "")
	u.add(l, 4*time.Second, func(n int) {
		l.put(fmt.Sprint(n), makeContent(l.random.Uint64(), 200<<10+l.random.IntN(10<<20)), nil)
		l.verify(l.pick())
		if len(l.names) > keptArchives {
			l.delete(l.pick())
		}
		l.verifyListing()
		l.abortUploads()
	})
}

// addAuthor writes and replaces documents. It also has temporary credentials, and makes forks.
func (u *users) addAuthor() {
	l := u.newLedger(documents, "")
	var forked time.Time
	u.add(l, 500*time.Millisecond, func(n int) {
		if n > 0 && time.Since(forked) > forkEvery && u.site.hosts[0].inUse.TryLock() {
			forked = time.Now()
			u.tryFork(l, fmt.Sprint("fork-", n))
			l.gateways = u.beginSession()
			u.site.hosts[0].inUse.Unlock()
		}
		name := fmt.Sprint(n)
		if n%3 == 2 {
			name = l.pick()
		}
		u.unreported.Store(documents+"/"+name, true)
		l.put(name, makeContent(l.random.Uint64(), 1+l.random.IntN(40<<10)), http.Header{"X-Amz-Tagging": {"step=" + fmt.Sprint(n)}})
		l.verify(l.pick())
		l.keep(keptDocuments)
	})
}

// tryFork forks the bucket of a ledger, reads and changes the fork, and deletes it.
func (u *users) tryFork(source *ledger, name string) {
	run := func(args ...string) bool { return u.site.hosts[0].runOrReport(u.t, args...) }
	if !run("bucket", "fork", source.bucket, name) {
		return
	}
	u.totals.forks.Add(1)
	fork := *source
	fork.bucket, fork.gateways = name, u.gateways
	fork.names, fork.current, fork.late = slices.Clone(source.names), maps.Clone(source.current), maps.Clone(source.late)
	for range 5 {
		changed := fork.pick()
		fork.verify(changed)
		fork.put(changed, makeContent(fork.random.Uint64(), 20<<10), nil)
		fork.verify(changed)
		source.verify(changed)
	}
	fork.verifyListing()
	_ = run("rm", "-r", name+"/") && run("bucket", "rm", name)
}

// beginSession gets temporary credentials with the aws command.
func (u *users) beginSession() (gateways []*s3test.Client) {
	h := u.site.hosts[0]
	cmd := exec.CommandContext(u.t.Context(), "aws", "--endpoint-url", u.gateways[0].Endpoint, "--ca-bundle", filepath.Join(h.Dir, "ca.pem"), "sts", "get-session-token", "--duration-seconds", "900")
	cmd.Env = slices.Concat(h.Env, []string{
		"AWS_EC2_METADATA_DISABLED=true", "AWS_DEFAULT_REGION=" + s3.DefaultRegion, "AWS_ACCESS_KEY_ID=" + u.site.key.ID, "AWS_SECRET_ACCESS_KEY=" + u.site.key.Secret,
	})
	var got struct {
		Credentials struct{ AccessKeyID, SecretAccessKey, SessionToken string }
	}
	if out, err := cmd.CombinedOutput(); err != nil || json.Unmarshal(out, &got) != nil {
		u.t.Errorf("aws sts: %v: %s", err, out)
		return u.gateways
	}
	for _, g := range u.gateways {
		c := *g
		c.Key, c.Token = s3.OneKey{ID: got.Credentials.AccessKeyID, Secret: got.Credentials.SecretAccessKey}, got.Credentials.SessionToken
		gateways = append(gateways, &c)
	}
	return gateways
}

// listen serves a handler where the machines reach the test.
func (s *site) listen(handler http.HandlerFunc) (url string) {
	listener, err := net.Listen("tcp", s.network.Here().Address+":0")
	must(s.t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler, ReadHeaderTimeout: requestLimit}}
	server.Start()
	s.t.Cleanup(server.Close)
	return server.URL
}

func (u *users) startReceiver() {
	h := u.site.hosts[0]
	must(u.t, os.WriteFile(filepath.Join(h.Dir, "ca.pem"), []byte(h.Run("certificate", "ca")), 0o600))
	u.receiver = u.site.listen(func(_ http.ResponseWriter, r *http.Request) {
		var events struct {
			Records []struct {
				EventName string
				S3        struct{ Object struct{ Key string } }
			}
		}
		_ = json.NewDecoder(r.Body).Decode(&events)
		for _, e := range events.Records {
			if strings.HasPrefix(e.EventName, "ObjectCreated") {
				u.unreported.Delete(documents + "/" + e.S3.Object.Key)
			}
		}
	})
}

// verifyAll reads every object, at both sites.
func (u *users) verifyAll() {
	second := u.site.second
	second.runOrReport(u.t, replicateLine...)
	ledgers := []*ledger{u.vault}
	for _, one := range u.all {
		ledgers = append(ledgers, one.ledger)
	}
	for _, l := range ledgers {
		sites := [][]*s3test.Client{u.gateways}
		if slices.Contains(replicateLine, l.bucket) {
			sites = append(sites, []*s3test.Client{second.S3(second.started, second.started.Key())})
		}
		for _, gateways := range sites {
			l.gateways = gateways
			l.verifyListing()
			for _, name := range l.names {
				l.verify(name)
			}
		}
		l.gateways = u.gateways
	}
	var unreported []any
	if !wait.For(func() bool {
		unreported = nil
		for path := range u.unreported.Range {
			unreported = append(unreported, path)
		}
		return unreported == nil
	}) {
		u.t.Errorf("the webhook lacks the events of %v", unreported)
	}
}

func (u *users) deleteUnlocked() {
	m := u.site.hosts[0]
	m.Run("bucket", "set", documents, "--snapshots", "off")
	for line := range strings.Lines(m.Run("snapshot", "list", documents)) {
		if words := strings.Fields(line); len(words) > 1 && slices.Contains(words, "schedule") {
			m.runOrReport(u.t, "snapshot", "rm", documents, words[0])
		}
	}
	for _, one := range u.all {
		if !wait.For(func() bool {
			versions := one.listVersions()
			for _, v := range versions {
				one.purge(v)
			}
			return len(versions) == 0
		}) {
			u.t.Errorf("the locks of %s do not expire", one.path(""))
		}
	}
	for _, v := range u.vault.listVersions() {
		u.vault.purge(v)
	}
	for _, name := range u.vault.names {
		u.vault.verify(name)
	}
}

func (u *users) summarize() string {
	return fmt.Sprintf("%d requests have written %s, and were retried %d times. %d reads were verified. %d nights have passed, and %d forks were made.",
		u.totals.requests.Load(), text.Size(uint64(u.totals.bytesWritten.Load())), u.totals.retries.Load(), u.totals.reads.Load(), u.all[0].steps.Load(), u.totals.forks.Load())
}
