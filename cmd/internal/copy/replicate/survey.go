package replicate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxNamed bounds how many names one message lists.
const maxNamed = 3

// Survey is what a run has found out about the source as a whole.
type Survey struct {
	// Lacks lists what should have been replicated but was not. Notes lists what is skipped by design.
	Lacks Lines `json:"lacks,omitempty"`
	Notes Lines `json:"notes,omitempty"`
	// Keys counts the source's access keys stored at the target, inactive until a failover. Identities counts the same
	// for users, groups, roles, policies, providers and limits.
	Keys       int `json:"keys,omitempty"`
	Identities int `json:"identities,omitempty"`
}

// survey returns the buckets selected for replication, and copies the access keys. The result includes expected buckets
// that the source lacks, so that they get reported.
func (r *replicator) survey(ctx context.Context) (names []string, err error) {
	if err := r.surveyEncryption(ctx); err != nil {
		return nil, err
	}
	names = r.Filter.namedBuckets()
	var published []string
	var chosen []client.Bucket
	for b, err := range r.Source.ListBuckets(ctx) {
		switch {
		case err != nil:
			return nil, atSource(err)
		case !r.chooses(b.Name):
		case carry.Published.Has(b): // It has no feed.
			published = append(published, b.Name)
		default:
			names, chosen = append(names, b.Name), append(chosen, b)
		}
	}
	heads, err := readHeads(ctx, r.Target)
	if err != nil {
		return nil, err
	}
	id := r.Source.Cluster()
	source := describeFollowing(heads, id[:])
	if len(source.replicated) == 0 {
		if err := r.checkSites(ctx, chosen, heads); err != nil {
			return nil, err
		}
	}
	hiddenLack, hiddenNote, err := r.findHidden(ctx)
	if err != nil {
		return nil, err
	}
	if hiddenLack+hiddenNote == "" {
		if err := r.clearDeleted(ctx, names); err != nil {
			return nil, err
		}
	}
	var publishedNote string
	if len(published) > 0 {
		publishedNote = fmt.Sprintf("published snapshots are not copied: %s; %s", nameSome(published), carry.Replicate.Bucket[carry.Published].Advice)
	}
	onlyHereNote, err := r.findOnlyHere(ctx, slices.Concat(names, source.replicated))
	if err != nil {
		return nil, err
	}
	keys, keysLack, keysNote := r.surveyKeys(ctx, source, names)
	found := &Survey{
		Lacks: joinLines(hiddenLack, keysLack), Notes: joinLines(hiddenNote, publishedNote, onlyHereNote, keysNote),
		Keys: len(keys.current), Identities: keys.waitingIdentities,
	}
	if before := r.surveyed.Swap(found); r.isService() && found.Lacks != "" && found.Lacks != before.Lacks {
		r.Logger.Warn("replication is incomplete", "lacks", string(found.Lacks))
	}
	return slices.DeleteFunc(append(names, source.replicated...), func(name string) bool { return !r.chooses(name) }), nil
}

// findOnlyHere lists, for a rejoin, the buckets that the source lacks. A bucket that the source has deleted since the
// failover would reappear after the next promotion. It is indistinguishable from a bucket that was never replicated, so
// it is kept.
func (r *replicator) findOnlyHere(ctx context.Context, replicated []string) (note string, err error) {
	if r.Rejoin.IsZero() {
		return "", nil
	}
	slices.Sort(replicated)
	var only []string
	for b, err := range r.Target.ListBuckets(ctx) {
		if err != nil {
			return "", err
		}
		if _, found := slices.BinarySearch(replicated, b.Name); !found && r.chooses(b.Name) && !carry.Published.Has(b) {
			only = append(only, b.Name)
		}
	}
	if len(only) == 0 {
		return "", nil
	}
	return fmt.Sprintf("this cluster has the only copy of these buckets, and they stay: %s; they have never reached the source, or it has deleted them",
		strings.Join(only, ", ")), nil
}

func (r *replicator) chooses(bucket string) bool {
	return !isOwnBucket(bucket) && len(r.Filter.selectIn(bucket).roots()) > 0
}

// findHidden asks whether the source has buckets that the access key cannot see, unless the filter names every bucket
// explicitly.
func (r *replicator) findHidden(ctx context.Context) (lack, note string, err error) {
	var resp pb.BucketListAnswer
	switch err := r.Source.Ask(ctx, protocol.PathBucketList, &pb.BucketListRequest{Limit: 1, AskHidden: true}, &resp); {
	case err != nil:
		return "", "", atSource(err)
	case !resp.GetHasHidden() || r.Filter.namesAll():
		return "", "", nil
	case r.VisibleOnly:
		return "", "the source has buckets that this key does not see, and they are not copied", nil
	}
	return "the source has buckets that this key does not see, such as those of other owners; use a key with the grant replicate, " +
		"name the buckets with --include, or accept it with --visible-only", "", nil
}

func (r *replicator) surveyKeys(ctx context.Context, source following, chosen []string) (k *keyCopy, lack, note string) {
	switch {
	case !r.Keys && len(source.replicated) > 0 && r.hasStandbyKeys(ctx):
		return &keyCopy{}, "", "without --keys, the keys that earlier runs have copied grow stale; a promotion would also bring those that were revoked since"
	case !r.Keys:
		return &keyCopy{}, "", "access keys are not copied without --keys, nor are users, groups, roles, policies, providers and limits"
	case source.promoted > 0 && len(source.replicated) == 0 && r.Rejoin.IsZero() && !r.StartOver:
		return &keyCopy{}, "", "" // The buckets say why.
	}
	k, err := r.copyKeys(ctx, source)
	var lacks, notes []string
	if err != nil {
		lacks = append(lacks, "not all keys are copied: "+err.Error())
	}
	if len(k.stillInForce) > 0 {
		lacks = append(lacks, "the source has revoked, deleted, disabled or restricted these, and they stay in force until you do that here: "+nameSome(k.stillInForce))
	}
	if lack := k.describeGains(ctx, slices.Concat(chosen, source.buckets)); lack != "" { // last, for dropWarningOfGains
		lacks = append(lacks, lack)
	}
	if len(k.widerHere) > 0 {
		notes = append(notes, "these allow more here than at the source, because they were changed here or serve operators: "+nameSome(k.widerHere))
	}
	notes = append(notes, k.omitted.describe()...)
	return k, strings.Join(lacks, "; "), strings.Join(notes, "; ") // A report has space for one of each.
}

// following summarizes the replication state of all buckets that a cluster replicates from one source.
type following struct {
	// buckets has all of them, replicated those that are not promoted, and promoted counts the others.
	buckets, replicated []string
	promoted            int
	// rejoined is the newest Config.Rejoin. position is the source's newest version that a replicated bucket has seen.
	rejoined, position client.Version
}

func describeFollowing(heads map[string]*pb.Replica, source []byte) (f following) {
	for bucket, head := range heads {
		switch {
		case !slices.Equal(head.GetSource(), source):
			continue
		case head.GetPromoted():
			f.promoted++
		default:
			f.replicated = append(f.replicated, bucket)
			if v := pbversion.From(head.GetPosition()); f.position.Less(v) {
				f.position = v
			}
		}
		f.buckets = append(f.buckets, bucket)
		if v := pbversion.From(head.GetRejoined()); f.rejoined.Less(v) {
			f.rejoined = v
		}
	}
	return f
}

// readHeads returns each bucket's replication state from its head cursor, skipping cursors that cannot be decoded.
func readHeads(ctx context.Context, target *client.Client) (map[string]*pb.Replica, error) {
	all, err := target.Cursors(ctx, "")
	heads := map[string]*pb.Replica{}
	for _, c := range all {
		if head := (&pb.Replica{}); c.Name == protocol.ReplicaCursor && head.UnmarshalVT(c.Value) == nil {
			heads[c.Bucket] = head
		}
	}
	return heads, err
}

func nameSome(names []string) string {
	if len(names) <= maxNamed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s, and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
}
