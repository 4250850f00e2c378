package replicate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxListedKeys bounds the source's list of keys.
const maxListedKeys = protocol.MaxKeys + protocol.MaxUserKeys

// askKeys sends a request to the cluster whose keys are read.
type askKeys func(context.Context, *pb.KeyExportRequest) (*pb.KeyExportAnswer, error)

// keyCopy synchronizes the target's standby access keys, which are inactive until failover, with the source's keys. It
// fetches a secret only if its key has changed.
type keyCopy struct {
	*replicator
	// stored has the standby keys by id. Keys that the source still has are removed from the map.
	stored map[string]*pb.StandbyKey
	source protocol.ID
	// current has the source's keys whose standby keys are up to date. A promotion would activate them.
	current []*pb.KeyInfo
	omitted omissions

	// listed holds the source's identities. waitingIdentities counts those that are stored at the target and
	// await a failover.
	listed            *identitySet
	waitingIdentities int
	// copied holds the target's inactive standby records of the source's identities.
	copied map[string]*pb.StandbyKey
	// stillInForce lists the keys and identities that the source has revoked, deleted or disabled, but that are still
	// active at the target, because they count as its own.
	stillInForce []string
	// widerHere lists the identities that keep more rights than at the source, by a decision of the target's operators.
	widerHere []string
}

// copyKeys replicates the source's access keys. It continues if one fails, and returns the first error.
func (r *replicator) copyKeys(ctx context.Context, source following) (k *keyCopy, err error) {
	k = &keyCopy{replicator: r, source: r.Source.Cluster(), listed: newIdentitySet(), copied: map[string]*pb.StandbyKey{}}
	if k.stored, err = readStandbyKeys(ctx, r.Target); err != nil {
		return k, err
	}
	var keys []*pb.KeyInfo
	if err := listKeys(ctx, k.askSource, func(key *pb.KeyInfo) { keys = append(keys, key) }); err != nil {
		return k, err
	}
	all, err := listIdentities(ctx, k.askSource) // after the keys, so that it has their users
	if err != nil {
		return k, err
	}
	if err := k.checkNotRestored(ctx, source); err != nil {
		return k, err
	}
	failed := k.copyIdentities(ctx, all)
	for _, key := range keys {
		if err := k.copyKey(ctx, key); err != nil {
			failed = cmp.Or(failed, fmt.Errorf("key %s: %w", protocol.Quote(key.GetId()), err))
		}
	}
	if r.DryRun {
		return k, failed
	}
	if err := k.followRevocations(ctx, cmp.Or(r.Rejoin, source.rejoined)); err != nil {
		return k, err
	}
	for id, s := range k.stored {
		if bytes.Equal(s.GetSource(), k.source[:]) {
			failed = cmp.Or(failed, forgetStandbyKey(ctx, r.Target, id))
		}
	}
	err = k.copyReservedNames(ctx)
	return k, cmp.Or(failed, err)
}

// checkNotRestored refuses a source that was restored from a backup. Such a source lacks newer keys, and has keys that
// were revoked after the backup.
func (k *keyCopy) checkNotRestored(ctx context.Context, source following) error {
	if source.position.IsZero() || k.StartOver || !k.Rejoin.IsZero() {
		return nil
	}
	status, err := k.Source.Status(ctx)
	if err == nil && status.GetVersion().GetGeneration() != source.position.Generation {
		return refuse("the source was restored from a backup, so the keys stay as they were before; fail over and back, or continue with --start-over")
	}
	return atSource(err)
}

func (k *keyCopy) askSource(ctx context.Context, q *pb.KeyExportRequest) (*pb.KeyExportAnswer, error) {
	resp, err := admin.New(k.Source).ExportKeys(ctx, q)
	return resp, atSource(err)
}

// listKeys passes the source's keys to fn. Bucket replication waits for it, so it must terminate regardless of what the
// source sends.
func listKeys(ctx context.Context, ask askKeys, fn func(*pb.KeyInfo)) error {
	for q, listed := (&pb.KeyExportRequest{}), 0; ; {
		more, err := readPage(ctx, ask, q, func(key *pb.KeyInfo) { listed++; fn(key) })
		if listed > maxListedKeys {
			return protocol.Errorf(protocol.LimitExceeded, "the source lists more than %d keys", maxListedKeys)
		}
		if !more {
			return err
		}
	}
}

// readPage passes the keys in one page of the listing to fn, and advances q's cursor past them.
func readPage(ctx context.Context, ask askKeys, q *pb.KeyExportRequest, fn func(*pb.KeyInfo)) (more bool, err error) {
	resp, err := ask(ctx, q)
	if err != nil {
		return false, err
	}
	for _, key := range resp.GetKeys() {
		if key.GetId() <= q.After {
			return false, protocol.Errorf(protocol.Corrupt, "the source lists its keys out of order; check that it runs a released version")
		}
		q.After = key.GetId()
		fn(key)
	}
	return resp.GetMore() && len(resp.GetKeys()) > 0, nil
}

// findRevoked returns those of ids that a cluster has revoked or deleted. The cluster's list of revocations only grows,
// and tenants can make it long. So each request starts at the next id of interest, which takes at most one request per
// id.
func findRevoked(ctx context.Context, ask askKeys, ids []string) (map[string]bool, error) {
	ids = slices.Sorted(slices.Values(ids))
	revoked, q := map[string]bool{}, &pb.KeyExportRequest{Revoked: true}
	for _, id := range ids {
		if id <= q.After {
			continue
		}
		last := len(id) - 1
		q.After = id[:last] + string([]byte{id[last] - 1, 0x7f}) // Ids are printable ASCII, so none is between the two.
		more, err := readPage(ctx, ask, q, func(key *pb.KeyInfo) {
			if _, isAsked := slices.BinarySearch(ids, key.GetId()); isAsked {
				revoked[key.GetId()] = true
			}
		})
		if !more {
			return revoked, err
		}
	}
	return revoked, nil
}

func (k *keyCopy) copyKey(ctx context.Context, key *pb.KeyInfo) error {
	id := key.GetId()
	if k.omitted.noteKey(key) {
		return nil
	}
	stored := k.stored[id]
	delete(k.stored, id)
	switch {
	case stored != nil && !bytes.Equal(stored.GetSource(), k.source[:]) && !k.StartOver:
		return refuse("cluster %x has a key with the same id; --start-over replaces it", stored.GetSource())
	case k.DryRun, k.isUpToDate(stored, key):
		k.current = append(k.current, key)
		return nil
	}
	resp, err := k.askSource(ctx, &pb.KeyExportRequest{Id: id})
	if err != nil {
		return err
	}
	if len(resp.GetKeys()) != 1 || resp.GetKeys()[0].GetId() != id {
		return atSource(errors.New("the response is about another key"))
	}
	err = k.store(ctx, &pb.StandbyKey{Key: resp.GetKeys()[0]}, resp.GetSecret())
	if err == nil {
		k.current = append(k.current, resp.GetKeys()[0])
	}
	return err
}

// isUpToDate reports whether a standby key, which may be nil, equals the source's key. A key keeps its version when its
// user is renamed, and when it gets its first bindings.
func (k *keyCopy) isUpToDate(stored *pb.StandbyKey, key *pb.KeyInfo) bool {
	own := stored.GetKey()
	return bytes.Equal(stored.GetSource(), k.source[:]) && own.GetUser() == key.GetUser() &&
		proto.Equal(own.GetBindings(), key.GetBindings()) && pbversion.From(own.GetVersion()) == pbversion.From(key.GetVersion())
}

func (k *keyCopy) store(ctx context.Context, s *pb.StandbyKey, secret string) error {
	s.Source = k.source[:]
	return admin.New(k.Target).SetStandbyKey(ctx, &pb.KeyStandbyRequest{Standby: s, Secret: secret})
}

// followRevocations applies the source's revocations to keys that are valid here since an earlier failover. A
// revocation grants no access, so it does not wait for the next promotion.
func (k *keyCopy) followRevocations(ctx context.Context, rejoined client.Version) error {
	valid := map[string]*pb.KeyInfo{}
	for key, err := range admin.New(k.Target).Keys(ctx) {
		if err != nil {
			return err
		}
		valid[key.GetId()] = key
	}
	revoked, err := findRevoked(ctx, k.askSource, slices.Collect(maps.Keys(valid)))
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(revoked)) {
		stored := k.stored[id]
		if stored != nil && !bytes.Equal(stored.GetSource(), k.source[:]) {
			continue
		}
		if delete(k.stored, id); !stored.GetRevoked() {
			if err := k.store(ctx, &pb.StandbyKey{Key: &pb.KeyInfo{Id: id}, Revoked: true}, ""); err != nil {
				return err
			}
		}
		resp, err := admin.New(k.Target).PromoteKey(ctx, &pb.KeyPromoteRequest{Id: id, Rejoined: pbversion.To(rejoined)})
		if err != nil {
			return err
		}
		if resp.GetOutcome() == protocol.KeyKept {
			k.stillInForce = append(k.stillInForce, "key "+protocol.Quote(id))
		}
	}
	if err := k.followEnds(ctx, rejoined); err != nil {
		return err
	}
	if err := k.endSecrets(ctx, valid, rejoined); err != nil {
		return err
	}
	for _, key := range k.current {
		if own := valid[key.GetId()]; own != nil && key.GetInactive() && !own.GetInactive() && !k.isChecked(key) {
			k.stillInForce = append(k.stillInForce, "key "+protocol.Quote(key.GetId()))
		}
	}
	return nil
}

func (k *keyCopy) isChecked(key *pb.KeyInfo) bool {
	return k.checkedSecrets[key.GetId()] == pbversion.From(key.GetVersion())
}

// endSecrets ends the secrets of those keys in valid that the source has rotated, restricted or made inactive. An inactive
// key that keeps its secret stays unchecked.
func (k *keyCopy) endSecrets(ctx context.Context, valid map[string]*pb.KeyInfo, rejoined client.Version) error {
	unchecked := slices.DeleteFunc(slices.Clone(k.current), func(key *pb.KeyInfo) bool {
		keepsOldSecret := key.GetOldSecretEndsUnixMs() != 0 && !key.GetInactive()
		return valid[key.GetId()] == nil || keepsOldSecret || k.isChecked(key)
	})
	if rejoined.IsZero() || len(unchecked) == 0 {
		return nil
	}
	unsent, err := findUnsentKeys(ctx, k.Target)
	if err != nil {
		return err
	}
	for _, key := range unchecked {
		isOwn := unsent[key.GetId()] // The key here is the newer one.
		if !isOwn {
			q := &pb.KeyPromoteRequest{Id: key.GetId(), Rejoined: pbversion.To(rejoined), OnlyEndSecret: true}
			resp, err := admin.New(k.Target).PromoteKey(ctx, q)
			if err != nil {
				return err
			}
			isOwn = resp.GetOutcome() == protocol.KeyKept
		}
		isStillActive := isOwn && key.GetInactive() && !valid[key.GetId()].GetInactive()
		if !isStillActive {
			k.checkedSecrets[key.GetId()] = pbversion.From(key.GetVersion())
		}
	}
	return nil
}

func readStandbyKeys(ctx context.Context, target *client.Client) (map[string]*pb.StandbyKey, error) {
	keys := map[string]*pb.StandbyKey{}
	for q := (&pb.KeyStandbyListRequest{}); ; {
		resp, err := admin.New(target).StandbyKeys(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, s := range resp.GetKeys() {
			q.After = s.GetKey().GetId()
			keys[q.After] = s
		}
		if !resp.GetMore() || len(resp.GetKeys()) == 0 {
			return keys, nil
		}
	}
}

// hasStandbyKeys reports whether the first page of the target's standby keys has a key of the source. The result only
// selects a message.
func (r *replicator) hasStandbyKeys(ctx context.Context) bool {
	source := r.Source.Cluster()
	resp, err := admin.New(r.Target).StandbyKeys(ctx, &pb.KeyStandbyListRequest{})
	return err == nil &&
		slices.ContainsFunc(resp.GetKeys(), func(s *pb.StandbyKey) bool { return bytes.Equal(s.GetSource(), source[:]) })
}

func forgetStandbyKey(ctx context.Context, target *client.Client, id string) error {
	q := &pb.KeyStandbyRequest{Standby: &pb.StandbyKey{Key: &pb.KeyInfo{Id: id}}, Remove: true}
	return admin.New(target).SetStandbyKey(ctx, q)
}

// Further outcomes of activating a replicated access key in a failover, in addition to those in package protocol.
const (
	// KeyWaiting means that the key stays inactive, because it would give access to buckets that are not promoted.
	KeyWaiting = "waiting"
	KeyFailed  = "failed"
)

// KeyPromotion reports what a failover has done with one replicated access key or identity.
type KeyPromotion struct {
	// Kind and Owner are those of an identity, and empty for a key.
	Kind    string `json:"kind,omitempty"`
	Owner   string `json:"owner,omitempty"`
	ID      string `json:"id"`
	Name    string `json:"name,omitempty"`
	Outcome string `json:"outcome"`
	Why     string `json:"why,omitempty"`
	// Gains is one of the target's own buckets, if access to it is why this one was left out.
	Gains string `json:"gains,omitempty"`
}

// promoteKeys activates the identities and keys of each source whose buckets are all promoted or listed in promoting.
func (p Promoter) promoteKeys(ctx context.Context, promoting []string) (done []KeyPromotion, err error) {
	keys, err := readStandbyKeys(ctx, p.Target)
	maps.DeleteFunc(keys, func(_ string, s *pb.StandbyKey) bool { return isFromExport(s) }) // left by an interrupted import
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	heads, err := readHeads(ctx, p.Target)
	if err != nil {
		return nil, err
	}
	unsent, err := findUnsentKeys(ctx, p.Target)
	if err != nil {
		return nil, err
	}
	for _, bucket := range promoting {
		if head := heads[bucket]; head != nil {
			head.Promoted = true
		}
	}
	bySource := map[string][]*pb.StandbyKey{}
	for _, id := range slices.Sorted(maps.Keys(keys)) {
		source := string(keys[id].GetSource())
		bySource[source] = append(bySource[source], keys[id])
	}
	for _, id := range slices.Sorted(maps.Keys(bySource)) {
		// Leave a source's keys inactive while it has unpromoted buckets. Do the same if none of its buckets has
		// arrived yet (keys are replicated first) and this failover is for another source's buckets.
		if source := describeFollowing(heads, []byte(id)); len(source.replicated) > 0 || source.promoted == 0 && len(promoting) > 0 {
			done = append(done, listWaiting(bySource[id])...)
		} else {
			more, err := p.promoteKeysOf(ctx, bySource[id], source.buckets, source.rejoined, unsent)
			if done = append(done, more...); err != nil {
				return done, err
			}
		}
	}
	return done, ctx.Err()
}

func listWaiting(standby []*pb.StandbyKey) (all []KeyPromotion) {
	for _, s := range standby {
		one := KeyPromotion{ID: s.GetKey().GetId(), Name: s.GetKey().GetName()}
		if s.GetIdentity() != nil {
			one = describePromotion(s.GetIdentity())
		}
		one.Outcome = KeyWaiting
		all = append(all, one)
	}
	return all
}

// promoteKeysOf promotes the identities of one source, and then its keys. buckets are those that came from that source.
func (p Promoter) promoteKeysOf(
	ctx context.Context, standby []*pb.StandbyKey, buckets []string, rejoined client.Version, unsent map[string]bool,
) (_ []KeyPromotion, err error) {
	m := p.newIdentityPromotion(rejoined, unsent, standby)
	if !p.AcceptWiderAccess {
		if m.gained, err = findGains(ctx, p.Target, standby, buckets); err != nil {
			return nil, fmt.Errorf("no key is activated, because their access to this cluster's own buckets is unknown; "+
				"repeat the command, or add --accept-wider-access: %w", err)
		}
	}
	if err := m.run(ctx); err != nil {
		return m.done, err
	}
	all := m.done
	for i, x := range all {
		if x.Outcome == KeyFailed {
			all[i].Gains = m.gained[identities.StandbyID(x.ID)]
		}
	}
	for _, s := range standby {
		key, known := s.GetKey(), rejoined
		if identities.FromStandbyID(key.GetId()) != "" {
			continue
		}
		if unsent[key.GetId()] && !s.GetRevoked() {
			known = client.Version{}
		}
		done, mayProceed := KeyPromotion{}, m.hasUserOf(key)
		if bucket := m.gained[key.GetId()]; bucket != "" {
			done, mayProceed = KeyPromotion{ID: key.GetId(), Name: key.GetName(), Outcome: KeyFailed, Why: describeGain(bucket), Gains: bucket}, false
		} else if !mayProceed {
			done, mayProceed = p.tryWithoutUser(ctx, key, known)
		}
		if mayProceed {
			done = p.promoteKey(ctx, key, known)
		}
		if done.Outcome == KeyFailed || done.Outcome == protocol.KeyKept {
			m.keepStandby(m.theirs.byID[key.GetUserId()])
		}
		all = append(all, done)
	}
	return all, m.forgetStandby(ctx)
}

// tryWithoutUser does a dry run for a key whose user is missing here or differs from the source. The promotion may
// proceed only if it neither adds nor changes the key.
func (p Promoter) tryWithoutUser(ctx context.Context, key *pb.KeyInfo, rejoined client.Version) (done KeyPromotion, mayProceed bool) {
	p.DryRun = true
	switch done = p.promoteKey(ctx, key, rejoined); done.Outcome {
	case KeyFailed:
	case protocol.KeyAdded, protocol.KeyChanged:
		done.Outcome, done.Why = KeyFailed, fmt.Sprintf("it is left out, because its user %s is missing here or differs from the source",
			protocol.Quote(key.GetUser()))
	default:
		return done, true
	}
	return done, false
}

// findUnsentKeys returns the keys and identities whose last change no other cluster has replicated, as far as the audit
// log goes back. A failback cannot infer this from the position of object replication, because keys are copied less
// often than objects.
func findUnsentKeys(ctx context.Context, c *client.Client) (map[string]bool, error) {
	unsent := map[string]bool{}
	kinds := []pb.AuditKind{
		pb.AuditKind_AUDIT_KIND_KEY_EXPORTED, pb.AuditKind_AUDIT_KIND_KEY_ROTATED, pb.AuditKind_AUDIT_KIND_KEY_CHANGED, pb.AuditKind_AUDIT_KIND_KEY_IMPORTED,
		pb.AuditKind_AUDIT_KIND_IDENTITY_CREATED, pb.AuditKind_AUDIT_KIND_IDENTITY_CHANGED,
	}
	for row, err := range c.Audit(ctx, client.AuditFilter{Kinds: kinds}) {
		if err != nil {
			return nil, err
		}
		if slices.Contains(row.GetChanged(), identities.ExportedToFiles) {
			continue
		}
		unsent[cmp.Or(row.GetKey(), identities.StandbyID(row.GetIdentity().GetId()))] = row.GetKind() != pb.AuditKind_AUDIT_KIND_KEY_EXPORTED
	}
	return unsent, nil
}

// promoteKey activates a replicated access key. It replaces an existing key of the target only if that key has not
// changed since the metadata version rejoined.
func (p Promoter) promoteKey(ctx context.Context, key *pb.KeyInfo, rejoined client.Version) KeyPromotion {
	done := KeyPromotion{ID: key.GetId(), Name: key.GetName()}
	resp, err := admin.New(p.Target).PromoteKey(ctx, &pb.KeyPromoteRequest{
		Id: done.ID, Rejoined: pbversion.To(rejoined), Overwrite: p.Overwrite, DryRun: p.DryRun,
	})
	if done.Outcome = resp.GetOutcome(); err == nil && !p.DryRun && done.Outcome != protocol.KeyKept {
		err = forgetStandbyKey(ctx, p.Target, done.ID)
	}
	switch {
	case err != nil:
		done.Outcome, done.Why = KeyFailed, err.Error()
	case done.Outcome == protocol.KeyKept:
		done.Why = "this cluster has its own key with this id, or has changed or revoked it; --overwrite takes the source's"
	case key.GetOldSecretEndsUnixMs() != 0:
		done.Why = "only its newest secret is valid here"
	}
	return done
}
