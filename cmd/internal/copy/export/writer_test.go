package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/lastrun"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/backup/exportrecord"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func (w *world) latestEntry(bucket, name string) (latest Entry) {
	r := w.open()
	for e, err := range r.Versions(w.Context(), r.manifest.Runs.last(), bucket, name) {
		if check(err); e.Name == name {
			latest = e
		}
	}
	return latest
}

func (w *world) putMany(count, step int, content string) { w.putRange(0, count, step, content) }

func (w *world) putRange(first, end, step int, content string) {
	check(inParallel(w.Context(), 64, func(submit func(int) error) (err error) {
		for i := first; i < end && err == nil; i++ {
			err = submit(i * step)
		}
		return err
	}, func(_ context.Context, i int) error {
		w.put(fmt.Sprintf("plain/%04d/%07d", i/1000, i), content)
		return nil
	}))
}

func TestOnlyChangedContentIsSent(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	w := newWorld(t)
	w.putMany(200, 1, "old")
	w.put("plain/folder/", "")
	w.put("versioned/a", "1", client.WithACL(client.ACL{}), client.WithUserMetadata(map[string]string{"k": "<é>"}))
	w.put("versioned/a", strings.Repeat("large", 2000), client.WithOwner("other"))
	w.equal("sent", 203, len(w.export()))
	w.equal("date", must(w.c.Stat(w.Context(), "versioned", "a")).Modified, must(os.Stat(w.path("versioned/a"))).ModTime())

	pages := w.open().manifest.Catalogs["plain"].Pages
	check(w.c.SetAttributes(w.Context(), "versioned", "a", client.AttributeChange{Tags: client.Tags{"k": "v"}}))
	lock := client.Lock{Mode: client.Governance, Until: time.Now().Add(time.Hour), LegalHold: true}
	check(w.c.SetLock(w.Context(), "versioned", "a", lock.ToChange()))
	w.equal("sent for tags and locks", 0, len(w.export()))
	w.equal("the catalog of an unchanged bucket", pages, w.open().manifest.Catalogs["plain"].Pages)

	pages = w.open().manifest.Catalogs["versioned"].Pages
	w.putMany(100, 2, "new")
	w.equal("sent after 100 changes", 100, len(w.export()))
	w.equal("the catalog with unchanged locks", pages, w.open().manifest.Catalogs["versioned"].Pages)
	w.expectFile("plain/0000/0000002", "new")
	w.equal("runs", 3, len(w.open().Runs()))
	w.checkNoLeaks()

	w.cfg.Keep = 0
	w.equal("pruning", Result{Run: 3, KeptRuns: 1, PrunedFiles: 100, PrunedBytes: 300, Keep: "0s"}, must(w.call(Prune, &faulty{})))
	w.checkRuns()
	w.checkNoLeaks()
}

func TestChangesAfterTheSnapshot(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, name := range []string{"deleted", "hidden", "purged", "replaced"} {
		w.put("versioned/"+name, "1")
	}
	w.delete("versioned/hidden")
	from := source{client: w.c, bucket: "versioned", versioned: true, snapshot: must(w.c.CreateSnapshot(w.Context(), "versioned", "s"))}
	w.delete("versioned/deleted")
	w.purgeNewest("hidden")
	w.purgeNewest("purged")
	w.put("versioned/replaced", "22")
	w.put("versioned/new", "22")
	var got []string
	check(from.list(w.Context(), nameRange{}, func(e Entry) error {
		if !e.DeleteMarker {
			must(from.describe(w.Context(), &e))
		}
		got = append(got, fmt.Sprintf("%s %v %d", e.Name, e.Latest, e.Size))
		return nil
	}))
	w.equal("listing", []string{"deleted true 1", "hidden true 0", "hidden false 1", "purged true 1", "replaced true 1"}, got)

	old := w.put("versioned/z", "1")
	w.put("versioned/z", "2")
	want := w.live()
	want["versioned/z"] = want["versioned/z"][1:]
	change := sync.OnceFunc(func() {
		w.delete("versioned/z", client.WithVersionID(old.VersionID))
		w.purgeNewest("z")
		w.put("versioned/new", "33")
	})
	w.expectProblems(&faulty{refuse: func(name string) error {
		if strings.HasPrefix(name, journalFolder) {
			change()
		}
		return nil
	}}, 0)
	w.states[1] = want
	w.checkRuns()
	w.expectNotice("snapshots are not exported")
	w.expectNotice("lacks 1 noncurrent version")
}

func TestDeletedAndRecreatedBuckets(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	remove := func() {
		w.delete("plain/a")
		must(w.c.DeleteBucket(w.Context(), "plain"))
	}
	w.put("plain/a", "1")
	w.export()
	remove()
	w.put("plain/a", "2")
	w.export()
	remove()
	w.export()
	w.expectNotice("the bucket was deleted")
	w.equal("runs", 3, len(w.open().Runs()))
	w.cfg.Keep = 0
	w.export()
	w.checkNoLeaks()
	w.export()
	w.equal("catalogs", []string{"versioned"}, w.open().Catalogs())
}

func TestChangesInTheTarget(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, name := range []string{"edited", "lost", "vanished"} {
		w.put("plain/"+name, "ours")
	}
	w.export()
	own := []string{"notes", "plain/mine", runsFolder + "/notes"}
	for _, file := range append(own, "plain/edited") {
		check(os.WriteFile(w.path(file), []byte("mine"), 0o600))
		check(os.Chtimes(w.path(file), time.Time{}, time.Now().Add(time.Minute)))
	}
	content := must(w.open().Open(w.Context(), w.latestEntry("plain", "edited")))
	_, err := io.ReadFull(content, make([]byte, 4))
	check(content.Close())
	w.equal("reading a changed file", protocol.Corrupt, protocol.KindOf(err))
	check(os.Remove(w.path("plain/vanished")))
	w.put("plain/mine", "ours")
	w.equal("sent", []string{"plain/edited", "plain/" + mapSegment("mine", "mine/0"), "plain/vanished"}, w.export())
	w.expectNotice("sent again")
	for _, file := range append(own, displacedFolder+"/"+must(os.ReadDir(w.path(displacedFolder)))[0].Name()) {
		w.expectFile(file, "mine")
	}

	check(os.Remove(w.path("plain/lost")))
	w.put("plain/lost", "next")
	w.expectProblems(&faulty{}, 1)
	w.expectNotice(`"plain/lost" cannot be restored`)
	w.acceptLosses()
	w.expectProblems(&faulty{}, 0)

	page := w.open().manifest.Catalogs["plain"].Pages[0]
	w.destroyPage(page)
	w.expectProblems(&faulty{}, 1)
	w.expectNotice(page.File)
	check(os.Remove(w.path(manifestPath)))
	check(os.Remove(w.path(copyOf(manifestPath))))
	w.expectRefusal("manifest.json is missing")
}

func TestFilesThatTheTargetRefuses(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.Keep = 0
	w.put("plain/a", "1")
	w.export()
	w.put("plain/a", "2")
	w.put("plain/b", "3")
	w.equal("kept runs", 2, w.expectProblems(refusing("plain/a", target.ErrFileTooLarge), 1).KeptRuns)
	w.expectFile("plain/b", "3")
	w.cfg.Buckets = []string{"versioned"}
	w.expectProblems(&faulty{}, 1)
	w.equal("the last complete run", w.states[1], w.exported(w.open(), w.open().Runs()[0]))

	w.cfg.Buckets = nil
	w.states[w.expectProblems(refusing("plain/a", target.ErrBadName), 0).Run] = w.live()
	w.checkRuns()
	w.checkNoLeaks()

	w.dir = t.TempDir()
	w.expectProblems(refusing(probeFolder+`/a"`, target.ErrBadName), 0)
	w.equal("portable names", true, w.open().manifest.PortableNames)
}

// loseBlock deletes all copies of an object that has one block.
func (w *world) loseBlock(o client.Object) {
	// A file exists before its upload has ended, and that upload would store it again.
	wait.Until(w.T, "all copies are counted", func() bool {
		return len(must(w.c.StatBlock(w.Context(), o.Digest)).Copies) == len(w.cluster.BlockEndpoints())
	})
	hash := o.Digest.String()
	for i := range w.cluster.BlockEndpoints() {
		check(os.Remove(filepath.Join(w.cluster.BlockDir(i), "data", hash[:2], hash[2:4], hash)))
	}
}

func TestLostPartTable(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t)
	w.cfg.Keep = 0
	putWithTable := func(name string) client.Object {
		w.put("plain/"+name, "1", client.WithUserMetadata(map[string]string{protocol.PartTableKey: "@1"}))
		return w.put(protocol.GatewayBucket+"/"+protocol.PartTableName("plain", name, "@1"), strings.Repeat(name, 10_000))
	}
	exported := putWithTable("a")
	w.export()
	w.loseBlock(exported)
	w.loseBlock(putWithTable("b"))
	w.cfg.Client = w.cluster.Open(client.Config{}) // without cached blocks
	w.equal("kept runs", 1, w.expectProblems(&faulty{}, 1).KeptRuns)
	w.expectNotice(`"plain/b" is exported without its table`)
	w.expectNotice(`lost the table of parts of "plain/a"`)
	w.equal("the problems in the manifest", int64(1), w.open().manifest.Runs.last().Problems)
}

func TestRecordsOfPartialExports(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	run := func(every time.Duration, buckets ...string) map[string]string {
		w.cfg.Every, w.cfg.Buckets = every, buckets
		w.export()
		records := map[string]string{}
		for o, err := range w.c.List(w.Context(), protocol.GatewayBucket, client.WithPrefix(exportrecord.Prefix)) {
			check(err)
			e := exportrecord.Decode(o.Name, o.UserMetadata[exportrecord.Key])
			records[strings.TrimPrefix(e.GetTarget(), lastrun.Label(w.dir))] = fmt.Sprint(e.GetBuckets(), " at ", o.Version)
		}
		return records
	}
	const hourly, once = " (only bucket plain)", " (only buckets plain, versioned)"
	whole := run(24 * time.Hour)[""]
	run(0, "versioned", "plain", "plain")
	records := run(time.Hour, "plain")
	w.equal("records", []string{"", hourly, once}, slices.Sorted(maps.Keys(records)))
	w.equal("the record of the whole export", whole, records[""])
	w.equal("buckets of the partial export", "1", records[hourly][:1])
	w.equal("records after a whole export", []string{"", hourly}, slices.Sorted(maps.Keys(run(0))))
	must(lastrun.Forget(w.Context(), w.c, lastrun.Label(w.dir)+hourly))
	w.equal("records after forgetting one", []string{"", once}, slices.Sorted(maps.Keys(run(0, "plain", "versioned"))))
}

func TestExportGoesOnWithoutItsRecord(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t)
	w.export()
	check(inParallel(w.Context(), 32, func(submit func(int) error) error {
		for i := range exportrecord.MaxTargets {
			check(submit(i))
		}
		return nil
	}, func(_ context.Context, i int) error {
		w.put(fmt.Sprint(protocol.GatewayBucket, "/", exportrecord.Prefix, i), "")
		return nil
	}))
	w.put("plain/a", "1")
	w.cfg.Buckets, w.cfg.Every = []string{"plain"}, time.Hour
	_, err := w.call(Write, &faulty{})
	w.equal("the failure", protocol.LimitExceeded, protocol.KindOf(err))
	w.expectFile("plain/a", "1")
}

func TestObjectWithLostBlocks(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t)
	w.cfg.Keep = 0
	w.put("plain/a", "1")
	w.export()
	w.loseBlock(w.put("plain/a", strings.Repeat("large", 2000)))
	w.put("plain/b", "2")
	w.expectProblems(&faulty{}, 1)
	w.expectFile("plain/b", "2")
	_, err := w.open().Open(w.Context(), w.latestEntry("plain", "a"))
	w.equal("opening it", protocol.DataLost, protocol.KindOf(err))
	w.equal("the last complete run", w.states[1], w.exported(w.open(), w.open().Runs()[0]))
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put("plain/a", "1")
	w.export()
	plain := w.cfg
	for want, change := range map[string]func(*Config){
		"no bucket":           func(c *Config) { c.Buckets = []string{"plian"} },
		"is not encrypted":    func(c *Config) { c.Keys = newKeys() },
		"--allow-unencrypted": func(c *Config) { c.Identities = secretIdentities },
		"another cluster":     func(c *Config) { c.Client = newWorld(t).c },
		"--portable-names":    func(c *Config) { c.PortableNames = true },
	} {
		change(&w.cfg)
		w.expectRefusal(want)
		w.cfg = plain
	}

	other := &writer{Reader: w.open()}
	check(other.files.Lock(w.Context()))
	if _, err := w.call(Write, &faulty{}); !errors.Is(err, target.ErrLocked) {
		t.Fatalf("a second run at once: %v", err)
	}
	other.manifest.Runs[0].LogVersion.Counter += 1000
	other.files = &faulty{Target: other.files}
	check(other.commit(w.Context(), other.manifest))
	check(other.files.Close())
	w.expectRefusal("--accept-rollback")
	w.cfg.AcceptRollback = true
	w.export()

	check(os.RemoveAll(w.dir))
	check(os.Mkdir(w.dir, 0o700))
	w.expectRefusal("not mounted")
}

func TestUnmountedTargetWithoutACompleteRun(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.put("plain/a", "1")
	for _, w.cfg.Buckets = range [][]string{nil, {"plain"}} {
		w.dir = t.TempDir()
		f := refusing("plain/a", target.ErrFileTooLarge)
		var afterAKill error
		f.afterSnapshot = func() { afterAKill = lastrun.CheckNew(w.Context(), w.c, f.Target) }
		w.expectProblems(f, 1)
		w.equal("the target is known before the run ends", true, errors.Is(afterAKill, target.ErrUnmounted))

		check(os.RemoveAll(w.dir))
		check(os.Mkdir(w.dir, 0o700))
		w.expectRefusal("not mounted")
		must(lastrun.Forget(w.Context(), w.c, w.dir))
		w.export()
	}
}

func TestEncryptedCluster(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(c *embedded.Config) { c.DisksAreEncrypted = true })
	w.put("plain/a", "1")
	check(w.c.Ask(w.Context(), protocol.PathClusterSet, &pb.ClusterSetRequest{RequireEncryption: true}, &pb.ClusterSetAnswer{}))
	w.expectRefusal("the cluster requires encryption")
	w.cfg.AllowUnencrypted = true
	w.export()
	w.cfg.AllowUnencrypted = false
	w.expectRefusal("the cluster requires encryption")
	w.dir, w.cfg.Keys = t.TempDir(), newKeys()
	w.export()
	w.equal("the run says so", true, w.open().Runs()[0].EncryptionRequired)
}

func TestHiddenBuckets(t *testing.T) {
	t.Parallel()
	ca, dir := trusttest.New(t), t.TempDir()
	check(os.Mkdir(filepath.Join(dir, "meta-1"), 0o700))
	check(os.WriteFile(filepath.Join(dir, "meta-1", "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600))
	w := newWorld(t, func(c *embedded.Config) {
		c.Dir, c.MetaTLS, c.BlockTLS = dir, ca.Issue(trust.Meta), ca.Issue(trust.Block)
	})
	w.c = w.cluster.Open(client.Config{TLS: ca.Issue(trust.Admin)})
	must(w.c.CreateBucket(w.Context(), "tenant", client.BucketChange{Owner: new("other")}))
	made := must(admin.New(w.c).CreateKey(w.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(access.All)}}}))
	key := must(access.NewKey(made.GetKey().GetId(), made.GetSecret()))
	w.cfg.Client = w.cluster.Open(client.Config{TLS: ca.Issue(trust.Client), Key: key})
	w.expectRefusal("buckets that this key does not see")
}

func secretIdentities(context.Context, *client.Client) ([]byte, []string, error) {
	return []byte("secret"), nil, nil
}

func TestEncryptionHidesNames(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.Keys, w.cfg.Identities = newKeys(), secretIdentities
	w.put("secret/secret", "secret")
	w.export()
	w.equal("sent again", 0, len(w.export()))
	w.equal("identities", "secret", string(must(w.open().Identities(w.Context(), w.open().Runs()[0]))))
	for file := range w.files() {
		if strings.Contains(file+string(must(os.ReadFile(w.path(file)))), "secret") {
			t.Errorf("%s reveals a name or content", file)
		}
	}
	w.cfg.Keys.PublicKeys = newKeys().PublicKeys
	w.expectRefusal("other recipients")
	w.cfg.Keys, w.cfg.Identities = nil, nil
	w.expectRefusal("is encrypted")
}

func TestExpiry(t *testing.T) {
	const day = 24 * time.Hour
	start := time.Unix(1e9, 0)
	var runs runList
	for i, days := range []time.Duration{0, 100, 110, 120} {
		runs = append(runs, Run{Number: int64(i + 1), Finished: start.Add(days * day), ElapsedMs: (days * day).Milliseconds()})
	}
	for _, c := range []struct {
		name          string
		wall, counted time.Duration
		oldest        int64
	}{
		{"the period begins with the next run", 129, 129, 1},
		{"expired", 130, 130, 2},
		{"the latest stays", 9000, 9000, 4},
		{"the clock jumps forward", 9000, 121, 1},
		{"the clock jumps back", -9000, 121, 1},
		{"only the counted time is up", 121, 9000, 1},
	} {
		if got := runs[runs.countExpired(30*day, start.Add(c.wall*day), (c.counted*day).Milliseconds())].Number; got != c.oldest {
			t.Errorf("%s: the oldest kept run is %d, want %d", c.name, got, c.oldest)
		}
	}
}
