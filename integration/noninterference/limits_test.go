//go:build scenarios

package noninterference

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// plantLimits gives all tenants quotas and rate limits that no probe reaches, so that every request passes their checks.
// More limits have marks in their names.
func (w *world) plantLimits() {
	mark := func() string { return w.newMark(access.Identities, nobodys) }
	for _, owner := range []string{victim, protocol.DefaultOwner} {
		w.machine.Run("limit", "set", "--owner", owner, "--quota", "1TiB", "--requests", "100000", "--bandwidth", "1GiB")
	}
	absent := identities.OwnerLimit(neighbour) // It may have no bucket and no user yet, and the command would refuse it.
	w.putIdentity(&pb.Identity{
		Kind: absent.GetKind(), Owner: absent.GetOwner(), Name: absent.GetName(),
		Limit: &pb.Limit{QuotaBytes: 1 << 40, RequestsPerSecond: 100_000, BytesPerSecond: 1 << 30},
	})
	for _, ref := range []*pb.IdentityRef{identities.OwnerLimit(mark()), identities.UserLimit(victim, mark()), identities.KeyLimit(mark())} {
		w.putIdentity(&pb.Identity{Kind: ref.GetKind(), Owner: ref.GetOwner(), Name: ref.GetName(), Limit: &pb.Limit{RequestsPerSecond: 1}})
	}
}

// observeLimits returns what an operator sees of all limits.
func (w *world) observeLimits() (seen string) {
	for x, err := range admin.New(w.operator).Identities(w.t.Context(), &pb.IdentityListRequest{Kind: identities.Limit, AllOwners: true}) {
		w.must(err)
		seen += fmt.Sprintln(x.GetOwner(), x.GetName(), x.GetLimit())
	}
	return seen
}

// refusedLimitProbes returns requests that must be refused to all keys of an owner, even if they manage its identities.
func refusedLimitProbes(owner string) []nativeProbe {
	other := map[bool]string{true: neighbour, false: victim}[owner == victim]
	limit := &pb.Identity{Kind: identities.Limit, Owner: owner, Name: "user/" + clerk, Limit: &pb.Limit{RequestsPerSecond: 1}}
	return []nativeProbe{
		{protocol.PathRateLimits, reads, &pb.RateLimitsRequest{}},
		{protocol.PathOwnerUsage, reads, &pb.OwnerUsageRequest{Owner: other}},
		{protocol.PathIdentityGet, reads, &pb.IdentityGetRequest{Identity: identities.OwnerLimit(other)}},
		{protocol.PathLoadReport, alters, &pb.LoadReportRequest{Instance: 1, Sequence: 1, Name: "forged"}},
		{protocol.PathIdentityPut, alters, &pb.IdentityPutRequest{Identity: limit}},
		{protocol.PathIdentityDelete, alters, &pb.IdentityDeleteRequest{Identity: identities.OwnerLimit(owner)}},
	}
}

// walkLimits fails if the key changes a limit, or learns the limits, the load or the space of other tenants. Numbers have
// no marks, so these requests must be refused.
func (v *visit) walkLimits() {
	v.channel = "SDK"
	for _, p := range refusedLimitProbes(v.key.owner) {
		if err := v.ask(p.path, p.request); protocol.KindOf(err) != protocol.Unauthorized && protocol.KindOf(err) != protocol.NotFound {
			v.w.t.Errorf("%s gets %v at %s", v.key, err, p.path)
		}
	}
	v.checkQuotaHidden()
	_ = v.ask(protocol.PathOwnerUsage, &pb.OwnerUsageRequest{})
	_ = v.ask(protocol.PathIdentityList, &pb.IdentityListRequest{})
	_ = v.ask(protocol.PathIdentityList, &pb.IdentityListRequest{Kind: identities.Limit})
	v.channel = "command"
	_, _ = v.runCommand("limit list")
	for _, line := range []string{"top --once", "trace", "du --unique " + v.key.ownBucket(), "limit set --requests 99999 --owner " + v.key.owner} {
		if out, err := v.runCommand(line); err == nil || !strings.Contains(string(out), protocol.Unauthorized.String()) {
			v.w.t.Errorf("%s is not refused `ashlar %s`: %s", v.key, line, out)
		}
	}
}

// checkQuotaHidden fails if the key learns of the owner's quota, or may stage an upload, in a bucket that it may not write.
// The key's own bucket shows that the probes work.
func (v *visit) checkQuotaHidden() {
	k, ctx := v.key, v.w.t.Context()
	buckets := []string{k.ownBucket()}
	if k.isKeptOut() || !k.writes && !k.isInvited && !(k.owner == victim && k.hasWildcard) {
		buckets = append(buckets, liveBuckets...)
	}
	for _, bucket := range buckets {
		prepared, settings := &pb.PrepareAnswer{}, &pb.BucketGetAnswer{}
		_ = v.sdk.Ask(ctx, protocol.PathPrepare, &pb.PrepareRequest{Bucket: bucket}, prepared)
		_ = v.sdk.Ask(ctx, protocol.PathBucketGet, &pb.BucketGetRequest{Bucket: bucket}, settings)
		passes := func(path string, q rpc.Message) bool { return protocol.KindOf(v.ask(path, q)) != protocol.Unauthorized }
		got := []bool{
			prepared.GetHasQuota(), settings.GetBucket().GetOwnerHasQuota(),
			passes(protocol.PathUploadCreate, &pb.UploadCreateRequest{Bucket: bucket}),
			passes(protocol.PathQuotaCheck, &pb.QuotaCheckRequest{Bucket: bucket, Name: secret, Size: 1 << 50}),
		}
		if want := bucket == k.ownBucket(); slices.Contains(got, !want) {
			v.w.t.Errorf("%s reaches the quota of %s by prepare, bucket/get, upload/create, quota/check: %v, want %t", k, bucket, got, want)
		}
	}
}

// walkExport expects that the key can export neither the victim's bucket nor secrets, and judges the files that are left.
func (v *visit) walkExport() {
	for _, flags := range []string{"--bucket " + v.fewTargets[0], "--keys --allow-unencrypted --bucket " + v.key.ownBucket()} {
		dir := v.w.t.TempDir()
		out, err := v.runCommand("export " + dir + " " + flags)
		if err == nil || !strings.Contains(string(out), "unauthorized") && !strings.Contains(string(out), "no-such-bucket") {
			v.w.t.Errorf("%s is not refused an export with %s: %s", v.key, flags, out)
		}
		v.w.must(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			var content []byte
			if err == nil && !entry.IsDir() {
				content, err = os.ReadFile(path)
			}
			v.judge(path, append(content, path...))
			return err
		}))
	}
}

// checkRateLimits limits the parent of each session and of each user's key. These must get SlowDown, and no other key.
func (w *world) checkRateLimits() {
	var keys sync.WaitGroup
	for _, k := range w.keys {
		switch {
		case k.kind == plainKey:
			continue
		case k.isSession():
			w.machine.Run("limit", "set", "--requests", "1", "--key", "id:"+k.id)
		default:
			w.machine.Run("limit", "set", "--requests", "1", "--user", "user-"+k.id, "--owner", k.owner)
		}
		keys.Go(func() {
			if !wait.For(func() bool { return w.getsSlowDown(k) }) {
				w.t.Errorf("%s escapes the rate limit of its parent", k)
			}
		})
	}
	keys.Wait()
	for _, k := range w.keys {
		if k.id != "" && k.kind == plainKey && w.getsSlowDown(k) {
			w.t.Errorf("%s notices the rate limit of another key", k)
		}
	}
}

// getsSlowDown sends a few requests at once.
func (w *world) getsSlowDown(k *key) bool {
	var clients sync.WaitGroup
	var refused atomic.Bool
	for range 8 {
		clients.Go(func() {
			if a, err := w.gateway(k.id).Do(w.t.Context(), newRequest("GET", k.ownBucket(), "")); err == nil && a.Code() == "SlowDown" {
				refused.Store(true)
			}
		})
	}
	clients.Wait()
	return refused.Load()
}
