//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// racers is the number of clients in the race.
const racers = 16

// race is what all clients of the race share.
type race struct {
	t       *testing.T
	cluster *cluster.Cluster
	gateway *s3test.Client
	// puts are the contents that clients put. Everything else is made of them.
	puts [][]byte
	// serials has the number in the oldest name that each client uses.
	serials [racers]atomic.Int64
	// changes counts what all clients have done.
	changes atomic.Int64

	mu sync.Mutex
	// known has every content that an object can have, by its hash.
	known map[client.Hash][]byte
}

// add registers a content that an object can have.
func (r *race) add(content []byte) client.Hash {
	hash := protocol.HashOf(content)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known[hash] = content
	return hash
}

func (r *race) isKnown(hash client.Hash) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.known[hash] != nil
}

// racer is one client of the race. Only it changes its own names, and it remembers what each of them must return.
type racer struct {
	*race
	sdk    *client.Client
	id     int
	random *rand.Rand
	// holds has the hash of what each name returns; zero means no object. After an unknown outcome a name has several
	// possible values. It is not used any more, because the request may still take effect at any time.
	holds map[string][]client.Hash
	serial,
	done, copied, jobs, reads, unknown int
}

var raceSeconds = flag.Int("races.seconds", 20, "how long TestRaceOfPutsAndDeletes lets its clients race")

// TestRaceOfPutsAndDeletes: clients put, copy, compose, replace and delete the same few contents, each client under
// its own names, but it also copies the names that others change at that moment. Deleted blocks go at once, and
// leaders and blockservers are killed one after the other. No acknowledged object is ever missing, and no read returns
// anything else. At the end everything is deleted, and nothing remains.
func TestRaceOfPutsAndDeletes(t *testing.T) {
	tier.Need(t, tier.Full)
	seconds := *raceSeconds
	seed := chance.Seed(t)
	t.Logf("seed %d, %d seconds", seed, seconds)
	c, ctx := startCluster(t, cluster.Config{Blockservers: 4})
	runCommand(t, ctx, c, "gc", "set", "--grace", "0s")
	random := rand.New(rand.NewPCG(seed, 0))
	shared := &race{t: t, cluster: c, gateway: startGateway(t, c), known: map[client.Hash][]byte{}}
	for range 6 {
		content := randomBytes(random, 5000+random.IntN(8000))
		shared.puts = append(shared.puts, content)
		shared.add(content)
	}
	over, cancel := context.WithTimeout(ctx, time.Duration(seconds)*time.Second)
	defer cancel()
	all := make([]*racer, racers)
	var group sync.WaitGroup
	for i := range all {
		r := &racer{race: shared, sdk: openClient(t, ctx, c), id: i, random: rand.New(rand.NewPCG(seed, uint64(i+1))), holds: map[string][]client.Hash{}}
		all[i] = r
		group.Go(func() {
			for over.Err() == nil && !t.Failed() {
				r.runStep(ctx)
			}
		})
	}
	kills := shared.killInTurn(over, ctx, random)
	group.Wait()
	var sum racer
	for _, r := range all {
		for name := range r.holds {
			r.checkName(ctx, name)
		}
		sum.done, sum.copied, sum.reads, sum.unknown = sum.done+r.done, sum.copied+r.copied, sum.reads+r.reads, sum.unknown+r.unknown
		sum.jobs += r.jobs
		_ = r.sdk.Close()
	}
	t.Logf("%d changes, %d of them copies, %d of unknown outcome, %d copies and moves of prefixes, %d reads, %d kills", sum.done, sum.copied, sum.unknown, sum.jobs, sum.reads, kills)
	if err := c.Gateways[0].Stop(); err != nil {
		t.Errorf("the gateway did not end well: %v", err)
	}
	sdk := openClient(t, ctx, c)
	defer func() { _ = sdk.Close() }()
	checkNoDrift(t, ctx, c)
	wait.Within(t, ctx, "the jobs to end", func() bool { jobs, err := sdk.CopyJobs(ctx, false); return err == nil && len(jobs) == 0 })
	runCommand(t, ctx, c, "rm", "-r", "race/")
	wait.Within(t, ctx, "everything dead to be gone", func() bool { return isEmpty(t, ctx, c, sdk) })
	checkNoDrift(t, ctx, c)
}

// startGateway starts an S3 gateway and returns a client for it.
func startGateway(t *testing.T, c *cluster.Cluster) *s3test.Client {
	t.Helper()
	key := s3.OneKey{ID: "race", Secret: "secret"}
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte("aws_access_key_id="+key.ID+"\naws_secret_access_key="+key.Secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	m, err := c.AddGateway(file)
	if err != nil {
		t.Fatal(err)
	}
	return &s3test.Client{Endpoint: "http://" + m.Address, Key: key}
}

// changesBetweenKills is how many changes the clients make before the next server is killed.
const changesBetweenKills = 300

// killInTurn kills the leader, then a blockserver, and so on, until over ends. It starts each one again, and waits until
// the cluster is healthy and the clients have gone on for a while. It returns the number of kills.
func (r *race) killInTurn(over, ctx context.Context, random *rand.Rand) (kills int) {
	c, t := r.cluster, r.t
	t.Helper()
	for over.Err() == nil && !t.Failed() {
		victim := c.Block[random.IntN(len(c.Block))]
		if kills%2 == 0 {
			leader, err := c.Leader(ctx)
			if err != nil {
				continue
			}
			victim = leader
		}
		if err := victim.Restart(); err != nil {
			t.Fatal(err)
		}
		kills++
		if err := c.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
		next := r.changes.Load() + changesBetweenKills
		wait.Within(t, ctx, "changes", func() bool { return over.Err() != nil || t.Failed() || r.changes.Load() >= next })
	}
	return kills
}

// runStep changes one name, and sometimes reads one.
func (r *racer) runStep(ctx context.Context) {
	name := r.pickName()
	r.done++
	r.changes.Add(1)
	switch k := r.random.IntN(20); {
	case k < 6 && !r.holds[name][0].IsZero():
		err := r.sdk.Delete(ctx, "race", name)
		if protocol.KindOf(err) == protocol.NotFound {
			r.t.Errorf("%s held %s and was not found to be deleted", name, r.holds[name][0].Short())
		}
		r.record(name, client.Hash{}, err)
	case k < 11:
		r.copyAny(ctx, name)
	case k < 14:
		r.compose(ctx, name)
	default:
		content := r.puts[r.random.IntN(len(r.puts))]
		_, err := r.sdk.Put(ctx, "race", name, bytes.NewReader(content))
		r.record(name, protocol.HashOf(content), err)
	}
	if r.random.IntN(4) == 0 {
		r.checkName(ctx, name)
	}
	if r.random.IntN(40) == 0 {
		r.copyPrefix(ctx)
	}
}

// copyPrefix has jobs copy all names of any client, which changes them at the same time, and then move the copies. Each
// copy has some content that a source had, and none is lost by the move.
func (r *racer) copyPrefix(ctx context.Context) {
	source, own := fmt.Sprintf("%d/", r.random.IntN(racers)), fmt.Sprintf("jobs/%d/%d/", r.id, r.done)
	await := func(id client.Version, err error) (client.PrefixJob, error) {
		if err != nil {
			return client.PrefixJob{}, err
		}
		return r.sdk.WaitPrefix(ctx, id, nil)
	}
	copied, err := await(r.sdk.CopyPrefix(ctx, "race", source, "race", own+"copied/"))
	if err != nil {
		return
	}
	moved, err := await(r.sdk.MovePrefix(ctx, "race", own+"copied/", "race", own+"moved/"))
	if err != nil {
		return
	}
	var names []string
	for e, err := range r.sdk.List(ctx, "race", client.WithPrefix(own+"moved/")) {
		if err != nil {
			return
		}
		names = append(names, e.Name)
	}
	if moved.Objects != copied.Objects || uint64(len(names)) != copied.Objects {
		r.t.Errorf("a job has copied %d objects, the next has moved %d, and these are there: %q", copied.Objects, moved.Objects, names)
	}
	for _, name := range names {
		r.checkName(ctx, name)
		delete(r.holds, name)
	}
	r.jobs += 2
	_, _ = r.sdk.DeletePrefix(ctx, "race", own) // what is left goes at the end
}

// record remembers what a name returns after a change.
func (r *racer) record(name string, next client.Hash, err error) {
	switch protocol.KindOf(err) {
	case 0:
		r.holds[name] = []client.Hash{next}
	case protocol.UnknownOutcome, protocol.Canceled:
		r.unknown++
		r.holds[name] = append(r.holds[name], next)
	}
}

// copyAny copies a name of any client, which may change or delete it at the same time. If a copy is made, it has some
// content that the source had.
func (r *racer) copyAny(ctx context.Context, name string) {
	other := r.random.IntN(racers)
	source := fmt.Sprintf("%d/%d", other, r.serials[other].Load()+r.random.Int64N(4))
	if source == name {
		return
	}
	var err error
	switch k := r.random.IntN(50); {
	case k == 0: // The command starts a process each time.
		if text, failed := r.cluster.Command(ctx, "cp", "ashlar://race/"+source, "ashlar://race/"+name).CombinedOutput(); failed != nil {
			err = protocol.Errorf(protocol.UnknownOutcome, "%s", text)
		}
	case k < 20:
		err = r.copyByS3(ctx, source, name)
	default:
		_, err = r.sdk.Copy(ctx, client.Source{Bucket: "race", Name: source}, "race", name)
	}
	switch protocol.KindOf(err) {
	case 0:
		r.copied++
		r.holds[name] = nil
		r.checkName(ctx, name)
	case protocol.UnknownOutcome, protocol.Canceled:
		r.unknown++
		r.holds[name] = append(r.holds[name], r.allKnown()...)
	}
}

func (r *race) allKnown() (all []client.Hash) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for hash := range r.known {
		all = append(all, hash)
	}
	return all
}

// copyByS3 sends a CopyObject. An answer of 4xx says that nothing was changed.
func (r *racer) copyByS3(ctx context.Context, source, name string) error {
	answer, err := r.gateway.Do(ctx, s3test.Request{Method: http.MethodPut, Path: "/race/" + name, Header: http.Header{"X-Amz-Copy-Source": {"/race/" + source}}})
	switch {
	case err != nil:
		return protocol.Errorf(protocol.UnknownOutcome, "%w", err)
	case answer.Status == http.StatusOK:
		return nil
	case answer.Status == http.StatusNotFound || answer.Status == http.StatusConflict:
		return protocol.Errorf(protocol.Changed, "%s", answer.Code())
	case answer.Status < http.StatusInternalServerError:
		r.t.Errorf("copy %s to %s: %d %s", source, name, answer.Status, answer.Body)
	}
	return protocol.Errorf(protocol.UnknownOutcome, "%s", answer.Body)
}

// compose makes an object of two objects of this client, or of ranges of them, which cut their blocks.
func (r *racer) compose(ctx context.Context, name string) {
	var sources []client.Source
	var whole []byte
	for i := range 4 {
		source := fmt.Sprintf("%d/%d", r.id, r.serial+i)
		held := r.holds[source]
		at := slices.IndexFunc(r.puts, func(c []byte) bool { return len(held) == 1 && protocol.HashOf(c) == held[0] })
		if at < 0 {
			continue
		}
		s, content := client.Source{Bucket: "race", Name: source}, r.puts[at]
		if r.random.IntN(2) == 0 {
			s.Offset, s.Length = 1000, 3000
			content = content[s.Offset : s.Offset+s.Length]
		}
		sources, whole = append(sources, s), append(whole, content...)
		if len(sources) == 2 {
			break
		}
	}
	if len(sources) < 2 {
		return
	}
	next := r.add(whole)
	_, err := r.sdk.Compose(ctx, "race", name, sources)
	if kind := protocol.KindOf(err); kind == protocol.NotFound || kind == protocol.Changed || kind == protocol.RangeInvalid {
		r.t.Errorf("%v, which only this client changes, cannot be composed: %v", sources, err)
	}
	r.record(name, next, err)
}

// pickName returns one of four names whose state is known.
func (r *racer) pickName() string {
	for {
		name := fmt.Sprintf("%d/%d", r.id, r.serial+r.random.IntN(4))
		known, used := r.holds[name]
		switch {
		case !used:
			r.holds[name] = []client.Hash{{}}
			return name
		case len(known) == 1:
			return name
		}
		r.serial++
		r.serials[r.id].Store(int64(r.serial))
	}
}

// checkName reads a name until the cluster answers, and checks the result. If holds does not say what the name returns,
// this may be any known content, and from now on it must be the same one.
func (r *racer) checkName(ctx context.Context, name string) {
	for ctx.Err() == nil {
		var got client.Hash
		reader, err := r.sdk.Get(ctx, "race", name)
		if err == nil {
			var content []byte
			if content, err = readAll(reader); err == nil {
				got = protocol.HashOf(content)
			}
		}
		switch protocol.KindOf(err) {
		case 0, protocol.NotFound:
			r.reads++
			if len(r.holds[name]) == 0 && r.isKnown(got) {
				r.holds[name] = []client.Hash{got}
			}
			if !slices.Contains(r.holds[name], got) {
				r.t.Errorf("%s reads as %s, %v; it holds one of %v", name, got.Short(), err, r.holds[name])
			}
			return
		case protocol.Unavailable, protocol.UnknownOutcome, protocol.Busy, protocol.NotLeader:
			// Too many servers are down at this moment. Try again.
		default:
			r.t.Errorf("%s holds one of %v: %v", name, r.holds[name], err)
			return
		}
	}
}
