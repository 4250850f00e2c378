package replicate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// keyCopy makes the target's standby keys follow the source's keys. It fetches a secret only if its key has changed.
type keyCopy struct {
	*replicator
	// stored has the standby keys by id, and loses those that the source still has.
	stored map[string]*pb.StandbyKey
	source protocol.ID
	// waiting counts the keys that a promotion would bring. ofCluster names those that never leave the source.
	waiting   int
	ofCluster []string
}

// copyKeys goes on after an error with a single key, and returns the first. rejoined is as in pb.KeyPromoteRequest.
func (r *replicator) copyKeys(ctx context.Context, rejoined client.Version) (k *keyCopy, err error) {
	k = &keyCopy{replicator: r, source: r.Source.Cluster()}
	for _, c := range []*client.Client{r.Source, r.Target} {
		if ok, err := hasLevel4(ctx, c); !ok {
			return k, cmp.Or(err, refuse("both clusters need feature level 4; upgrade all metaservers"))
		}
	}
	if k.stored, err = readStandbyKeys(ctx, r.Target); err != nil {
		return k, err
	}
	keys, err := k.listSource(ctx, false)
	if err != nil {
		return k, err
	}
	var failed error
	for _, key := range keys {
		if err := k.copyKey(ctx, key); err != nil {
			failed = cmp.Or(failed, fmt.Errorf("key %s: %w", protocol.Quote(key.GetId()), err))
		}
	}
	if r.DryRun {
		return k, failed
	}
	if err := k.followRevocations(ctx, rejoined); err != nil {
		return k, err
	}
	for id, s := range k.stored {
		if bytes.Equal(s.GetSource(), k.source[:]) {
			failed = cmp.Or(failed, forgetStandbyKey(ctx, r.Target, id))
		}
	}
	return k, failed
}

func (k *keyCopy) listSource(ctx context.Context, revoked bool) (keys []*pb.KeyInfo, err error) {
	for q := (&pb.KeyExportRequest{Revoked: revoked}); ; q.After = keys[len(keys)-1].GetId() {
		var ans pb.KeyExportAnswer
		if err := k.Source.Ask(ctx, protocol.PathKeyExport, q, &ans); err != nil {
			return nil, atSource(err)
		}
		if keys = append(keys, ans.GetKeys()...); !ans.GetMore() || len(ans.GetKeys()) == 0 {
			return keys, nil
		}
	}
}

func (k *keyCopy) copyKey(ctx context.Context, key *pb.KeyInfo) error {
	id := key.GetId()
	if i := slices.IndexFunc(key.GetGrants(), func(g *pb.Grant) bool { return access.Verbs(g.GetVerbs())&access.OfCluster != 0 }); i >= 0 {
		if access.Verbs(key.GetGrants()[i].GetVerbs())&access.OfSite == 0 {
			k.ofCluster = append(k.ofCluster, protocol.Quote(cmp.Or(key.GetName(), id)))
		}
		return nil
	}
	stored := k.stored[id]
	delete(k.stored, id)
	switch {
	case stored != nil && !bytes.Equal(stored.GetSource(), k.source[:]) && !k.StartOver:
		return refuse("cluster %x has a key with the same id; --start-over replaces it", stored.GetSource())
	case k.DryRun, stored != nil && bytes.Equal(stored.GetSource(), k.source[:]) && fromWire(stored.GetKey().GetVersion()) == fromWire(key.GetVersion()):
		k.waiting++
		return nil
	}
	var ans pb.KeyExportAnswer
	if err := k.Source.Ask(ctx, protocol.PathKeyExport, &pb.KeyExportRequest{Id: id}, &ans); err != nil {
		return atSource(err)
	}
	if len(ans.GetKeys()) != 1 || ans.GetKeys()[0].GetId() != id {
		return atSource(errors.New("the response is about another key"))
	}
	err := k.store(ctx, &pb.StandbyKey{Key: ans.GetKeys()[0]}, ans.GetSecret())
	if err == nil {
		k.waiting++
	}
	return err
}

func (k *keyCopy) store(ctx context.Context, s *pb.StandbyKey, secret string) error {
	s.Source = k.source[:]
	return k.Target.Ask(ctx, protocol.PathKeyStandby, &pb.KeyStandbyRequest{Standby: s, Secret: secret}, &pb.KeyStandbyAnswer{})
}

// followRevocations is for keys that are valid here since an earlier failover. A revocation opens nothing, so it does not
// wait for the next promotion.
func (k *keyCopy) followRevocations(ctx context.Context, rejoined client.Version) error {
	revoked, err := k.listSource(ctx, true)
	if err != nil || len(revoked) == 0 {
		return err
	}
	valid := map[string]bool{}
	for key, err := range admin.New(k.Target).Keys(ctx) {
		if err != nil {
			return err
		}
		valid[key.GetId()] = true
	}
	for _, key := range revoked {
		id := key.GetId()
		stored := k.stored[id]
		if !valid[id] || stored != nil && !bytes.Equal(stored.GetSource(), k.source[:]) {
			continue
		}
		if delete(k.stored, id); !stored.GetRevoked() {
			if err := k.store(ctx, &pb.StandbyKey{Key: key, Revoked: true}, ""); err != nil {
				return err
			}
		}
		if err := k.Target.Ask(ctx, protocol.PathKeyPromote, &pb.KeyPromoteRequest{Id: id, Rejoined: toWire(rejoined)}, &pb.KeyPromoteAnswer{}); err != nil {
			return err
		}
	}
	return nil
}

func readStandbyKeys(ctx context.Context, target *client.Client) (map[string]*pb.StandbyKey, error) {
	keys := map[string]*pb.StandbyKey{}
	for q := (&pb.KeyStandbyListRequest{}); ; {
		var ans pb.KeyStandbyListAnswer
		if err := target.Ask(ctx, protocol.PathKeyStandbyList, q, &ans); err != nil {
			return nil, err
		}
		for _, s := range ans.GetKeys() {
			q.After = s.GetKey().GetId()
			keys[q.After] = s
		}
		if !ans.GetMore() || len(ans.GetKeys()) == 0 {
			return keys, nil
		}
	}
}

// hasStandbyKeys reports whether the first page of the target's standby keys has one of the source. It only chooses a note.
func (r *replicator) hasStandbyKeys(ctx context.Context) bool {
	var ans pb.KeyStandbyListAnswer
	source := r.Source.Cluster()
	return r.Target.Ask(ctx, protocol.PathKeyStandbyList, &pb.KeyStandbyListRequest{}, &ans) == nil &&
		slices.ContainsFunc(ans.GetKeys(), func(s *pb.StandbyKey) bool { return bytes.Equal(s.GetSource(), source[:]) })
}

func forgetStandbyKey(ctx context.Context, target *client.Client, id string) error {
	q := &pb.KeyStandbyRequest{Standby: &pb.StandbyKey{Key: &pb.KeyInfo{Id: id}}, Remove: true}
	return target.Ask(ctx, protocol.PathKeyStandby, q, &pb.KeyStandbyAnswer{})
}

// More outcomes of a key, beside those of package protocol.
const (
	// KeyWaiting would open buckets that are not promoted.
	KeyWaiting = "waiting"
	KeyFailed  = "failed"
)

// KeyPromotion is what a promotion has done with a key of the source.
type KeyPromotion struct {
	ID      string `json:"id"`
	Name    string `json:"name,omitempty"`
	Outcome string `json:"outcome"`
	Why     string `json:"why,omitempty"`
}

// promoteKeys makes the keys of those sources valid whose buckets are all promoted, or are in promoting.
func (p Promoter) promoteKeys(ctx context.Context, promoting []string) (done []KeyPromotion, err error) {
	if ok, err := hasLevel4(ctx, p.Target); !ok {
		return nil, err
	}
	keys, err := readStandbyKeys(ctx, p.Target)
	if err != nil {
		return nil, err
	}
	heads, err := readHeads(ctx, p.Target)
	if err != nil {
		return nil, err
	}
	for _, bucket := range promoting {
		if head := heads[bucket]; head != nil {
			head.Promoted = true
		}
	}
	sources := map[string]following{}
	for _, id := range slices.Sorted(maps.Keys(keys)) {
		s := keys[id]
		source, known := sources[string(s.GetSource())]
		if !known {
			source = describeFollowing(heads, s.GetSource())
			sources[string(s.GetSource())] = source
		}
		done = append(done, p.promoteKey(ctx, s.GetKey(), source))
	}
	return done, ctx.Err()
}

func (p Promoter) promoteKey(ctx context.Context, key *pb.KeyInfo, source following) KeyPromotion {
	done := KeyPromotion{ID: key.GetId(), Name: key.GetName(), Outcome: KeyWaiting}
	if len(source.replicated) > 0 {
		return done
	}
	var ans pb.KeyPromoteAnswer
	err := p.Target.Ask(ctx, protocol.PathKeyPromote, &pb.KeyPromoteRequest{Id: done.ID, Rejoined: toWire(source.rejoined), Overwrite: p.Overwrite, DryRun: p.DryRun}, &ans)
	if done.Outcome = ans.GetOutcome(); err == nil && !p.DryRun && done.Outcome != protocol.KeyKept {
		err = forgetStandbyKey(ctx, p.Target, done.ID)
	}
	switch {
	case err != nil:
		done.Outcome, done.Why = KeyFailed, err.Error()
	case done.Outcome == protocol.KeyKept:
		done.Why = "this cluster has its own key with this id, or has revoked it; --overwrite takes the source's"
	case key.GetOldSecretEndsUnixMs() != 0:
		done.Why = "only its newest secret is valid here"
	}
	return done
}
