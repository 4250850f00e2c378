package replicate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/twins"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// sites are two clusters, and the bucket of one test in them.
type sites struct {
	*testing.T
	// source and target are operators. reader may only list and read the source, which has TLS.
	source, target, reader *client.Client
	readerKey              string
	servers                *embedded.Cluster // of the source
	targetAdmin            string
	// open returns a client of the source.
	open   func(trust.Roles, access.Key) *client.Client
	bucket string
	rng    *rand.Rand
}

func startSites(t *testing.T) *sites {
	tier.Need(t, tier.CI)
	seed := chance.Seed(t)
	timing := dispatch.Timing{TrashTick: 100 * time.Millisecond, ExpiryRest: time.Millisecond} // for lifecycle rules
	target := ashlartest.Start(t, ashlartest.WithMetaservers(1), func(c *embedded.Config) {
		c.Timing.TrashTick, c.Timing.ExpiryRest = timing.TrashTick, timing.ExpiryRest
	})
	s := &sites{T: t, rng: rand.New(rand.NewPCG(seed, 31)), target: target.Client(), targetAdmin: target.AdminEndpoints()[0]}

	ca, dir := trusttest.New(t), t.TempDir()
	// With this file from the start, blockservers ask for passes.
	s.must(os.Mkdir(filepath.Join(dir, "meta-1"), 0o700))
	s.must(os.WriteFile(filepath.Join(dir, "meta-1", "ashlar-secrets.key"), bytes.Repeat([]byte("s"), 32), 0o600))
	servers, err := embedded.Start(t.Context(), embedded.Config{
		Dir: dir, Metaservers: 1, Timing: timing, Replica: replica.InOneProcess(), MetaTLS: ca.Issue(trust.Meta), BlockTLS: ca.Issue(trust.Block), ReadyTimeout: 90 * time.Second,
	})
	s.must(err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
		defer cancel()
		s.must(servers.Close(ctx))
	})
	open := func(role trust.Roles, key access.Key) *client.Client {
		c, err := client.Open(t.Context(), client.Config{Endpoints: servers.Endpoints(), TLS: ca.Issue(role), Key: key})
		s.must(err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	s.servers, s.open, s.source = servers, open, open(trust.Admin, access.Key{})
	key := s.createKey(s.source, &pb.KeyCreateRequest{Grants: grants(access.Read | access.List)})
	s.reader, s.readerKey = open(trust.Client, key), key.ID
	return s
}

func grants(verbs ...access.Verbs) (list []*pb.Grant) {
	for _, v := range verbs {
		list = append(list, &pb.Grant{Verbs: uint32(v)})
	}
	return list
}

func (s *sites) createKey(c *client.Client, q *pb.KeyCreateRequest) access.Key {
	made, err := admin.New(c).CreateKey(s.Context(), q)
	s.must(err)
	key, err := access.NewKey(made.GetKey().GetId(), made.GetSecret())
	s.must(err)
	return key
}

// withKey returns a client of the source with a new key.
func (s *sites) withKey(q *pb.KeyCreateRequest) *client.Client {
	return s.open(trust.Client, s.createKey(s.source, q))
}

// isPublic reports whether an anonymous client may read the object.
func (s *sites) isPublic(c *client.Client, name string) bool { return s.mayRead(c, "", name) }

func (s *sites) mayRead(c *client.Client, key, name string) bool {
	resp, err := admin.New(c).KeyCan(s.Context(), &pb.KeyCanRequest{Id: key, Action: "s3:GetObject", Bucket: s.bucket, Name: name})
	s.must(err)
	return resp.GetAllowed()
}

// with runs a test with a new bucket at the source, which has a feed.
func (s *sites) with(name string, settings client.BucketChange, test func(*sites)) {
	s.Run(name, func(t *testing.T) {
		s := *s
		s.T, s.bucket, settings.FeedKeep = t, strings.ReplaceAll(name, " ", "-"), new(time.Hour)
		s.check(s.source.CreateBucket(t.Context(), s.bucket, settings))
		test(&s)
	})
}

func (s *sites) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *sites) check(_ any, err error) {
	s.Helper()
	s.must(err)
}

func (s *sites) random(n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(s.rng.Uint32())
	}
	return string(b)
}

func (s *sites) put(c *client.Client, name, content string, opts ...client.Option) client.Object {
	s.Helper()
	o, err := c.Put(s.Context(), s.bucket, name, strings.NewReader(content), opts...)
	s.must(err)
	return o
}

// expect checks the current object; "" means that there is none, or none yet during the first copy.
func (s *sites) expect(c *client.Client, name, want string) {
	s.Helper()
	var got []byte
	r, err := c.Get(s.Context(), s.bucket, name)
	if err == nil {
		defer r.Close()
		got, err = io.ReadAll(r)
	}
	isAwaited := errors.Is(err, client.ErrIncomplete) && s.status(c).Current.IsZero()
	isMissing := errors.Is(err, client.ErrNotFound) || isAwaited
	if string(got) != want || err != nil && !isMissing {
		s.Fatalf("%s is %.40q, not %.40q: %v", name, got, want, err)
	}
}

// comparedInTests gives most comparisons several batches.
const comparedInTests = 4

// config fills in what a test leaves out.
func (s *sites) config(cfg Config) Config {
	if cfg.Filter.rules == nil {
		cfg.Filter = s.filter(s.bucket, "")
	}
	cfg.Source, cfg.Target = cmp.Or(cfg.Source, s.reader), cmp.Or(cfg.Target, s.target)
	cfg.Pause, cfg.Stall, cfg.Logger = 20*time.Millisecond, DefaultStall, slog.New(slog.NewTextHandler(s.Output(), nil))
	cfg.compared = comparedInTests
	return cfg
}

func (s *sites) filter(include, exclude string) Filter {
	f, err := ParseFilter(strings.Fields(include), strings.Fields(exclude))
	s.must(err)
	return f
}

// try returns the result of a run for one bucket.
func (s *sites) try(cfg Config) Result {
	s.Helper()
	done, err := Run(s.Context(), s.config(cfg))
	if err != nil || len(done.Buckets) != 1 || done.Lacks != "" {
		s.Fatalf("%+v, %v", done, err)
	}
	return done.Buckets[0]
}

// promote promotes the test's bucket in c.
func (s *sites) promote(c *client.Client) (Promotion, Status) {
	s.Helper()
	done, _, err := Promoter{Target: c}.Promote(s.Context(), s.bucket)
	s.must(err)
	return done[0], s.status(c)
}

func (s *sites) replicate(cfg Config) Result {
	s.Helper()
	r := s.try(cfg)
	if !r.IsComplete() {
		s.Fatalf("not complete: %+v", r)
	}
	return r
}

func (s *sites) requireEqual() {
	s.Helper()
	twins.RequireEqual(s.T, s.source, s.target, s.bucket)
}

func (s *sites) status(c *client.Client) Status {
	s.Helper()
	all, err := ReadStatus(s.Context(), c)
	at := slices.IndexFunc(all, func(one Status) bool { return one.Bucket == s.bucket })
	if at < 0 {
		s.Fatalf("no status in %+v: %v", all, err)
	}
	return all[at]
}

// findings returns the codes of the target's findings that name the bucket.
func (s *sites) findings() (codes []string) {
	resp, err := admin.New(s.target).Findings(s.Context(), false)
	s.must(err)
	for _, f := range resp.GetFindings() {
		if strings.Contains(f.GetWhat(), s.bucket) {
			codes = append(codes, f.GetCode())
		}
	}
	return codes
}

// expireFeed makes the source forget its events.
func (s *sites) expireFeed() {
	for _, keep := range []time.Duration{0, time.Hour} {
		s.check(s.source.SetBucket(s.Context(), s.bucket, client.BucketChange{FeedKeep: &keep}))
	}
}

// planned returns a run that has read the cursors, and whose further steps are the test's.
func (s *sites) planned() *bucket {
	b := newBucket(newReplicator(s.config(Config{})), s.bucket)
	s.check(b.takeTurn(s.Context()))
	return b
}
