package keys

import (
	"cmp"
	"context"
	"encoding/hex"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Export lists access keys or identities for replication to another cluster. If q has an id, it returns only that
// entry, including the secret of an access key. Among the revoked keys, those that a gateway can get back are inactive.
func (v *Verbs) Export(ctx context.Context, q *pb.KeyExportRequest) (*pb.KeyExportAnswer, error) {
	switch {
	case q.GetIdentities() && q.GetId() != "":
		return v.exportIdentity(ctx, q.GetId())
	case q.GetIdentities(), q.GetReservedNames():
		return v.exportIdentities(ctx, q)
	case q.GetId() != "":
		return v.exportSecret(ctx, q.GetId(), q.GetToFiles())
	case !q.GetRevoked():
		list, err := v.List(ctx, &pb.KeyListRequest{After: q.GetAfter()})
		return &pb.KeyExportAnswer{Keys: list.GetKeys(), More: list.GetMore()}, err
	}
	ans := &pb.KeyExportAnswer{}
	return ans, v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader, _ *record.Cluster, now state.KeyTimes) error {
		ids, more, err := state.ListRevokedKeys(r, q.GetAfter(), protocol.MaxKeyPage)
		for _, id := range ids {
			gone, err := describeGone(r, id, now)
			if err != nil {
				return err
			}
			ans.Keys = append(ans.Keys, cmp.Or(gone, &pb.KeyInfo{Id: id}))
		}
		ans.More = more
		return err
	})
}

func (v *Verbs) exportIdentities(ctx context.Context, q *pb.KeyExportRequest) (*pb.KeyExportAnswer, error) {
	cursor, err := hex.DecodeString(q.GetAfter())
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "\"after\" must be the \"next\" of the previous page")
	}
	ans := &pb.KeyExportAnswer{}
	return ans, v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader, cluster *record.Cluster, _ state.KeyTimes) (err error) {
		page := &pb.IdentityListAnswer{}
		switch {
		case !q.GetReservedNames():
			page, err = state.ListIdentities(r, &pb.IdentityListRequest{AllOwners: true, After: cursor})
		case cluster.GetSettings().GetFeatureLevel() >= state.OwnersLevel: // Until then, release 0.10 must be able to read an export.
			page.Identities, page.Next, err = state.ListReservedNames(r, cursor)
		}
		ans.Identities, ans.Next = page.GetIdentities(), hex.EncodeToString(page.GetNext())
		return err
	})
}

func (v *Verbs) noteExport(ctx context.Context, note *record.NoteKeyExport) (protocol.Version, error) {
	noted, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_NoteKeyExport{NoteKeyExport: note}})
	return state.VersionFromPB(noted.GetVersion()), err
}

func (v *Verbs) exportIdentity(ctx context.Context, id string) (*pb.KeyExportAnswer, error) {
	noted, err := v.noteExport(ctx, &record.NoteKeyExport{Id: identities.StandbyID(id)})
	if err != nil {
		return nil, err
	}
	ans := &pb.KeyExportAnswer{}
	return ans, v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader, _ *record.Cluster, _ state.KeyTimes) error {
		x, err := state.IdentityByID(r, id)
		if err != nil {
			return err
		}
		if noted.Less(state.VersionFromPB(x.Version)) {
			return protocol.Errorf(protocol.Busy, "the %s has changed while the request was in flight; send it again", identities.Title(x.Identity))
		}
		described, err := state.DescribeIdentity(r, x)
		ans.Identities = []*pb.Identity{described}
		return err
	})
}

func (v *Verbs) exportSecret(ctx context.Context, id string, toFiles bool) (*pb.KeyExportAnswer, error) {
	sealer, err := v.cfg.Sealer()
	if err != nil {
		return nil, err
	}
	noted, err := v.noteExport(ctx, &record.NoteKeyExport{Id: id, ToFiles: toFiles})
	if err != nil {
		return nil, err
	}
	ans := &pb.KeyExportAnswer{}
	return ans, v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader, cluster *record.Cluster, now state.KeyTimes) error {
		k, err := state.FindKey(r, id)
		if err != nil {
			return err
		}
		if noted.Less(state.VersionFromPB(k.Version)) {
			return protocol.Errorf(protocol.Busy, "the key %s has changed while the request was in flight; send it again", id)
		}
		key, err := sealer.OpenKey(id, k.Sealed)
		if err != nil {
			return err
		}
		info, err := describeWithUser(r, cluster, k, now)
		ans.Keys, ans.Secret = []*pb.KeyInfo{info}, key.SecretText()
		return err
	})
}

// PutStandby stores a key of another cluster, with its secret encrypted, or deletes it.
func (v *Verbs) PutStandby(ctx context.Context, q *pb.KeyStandbyRequest) (*pb.KeyStandbyAnswer, error) {
	if q.GetReserved() != nil {
		return v.reserveName(ctx, q.GetReserved())
	}
	info := q.GetStandby().GetKey()
	put := &record.PutStandbyKey{Id: info.GetId()}
	if !q.GetRemove() {
		put.Row = &record.StandbyKey{Standby: q.GetStandby()}
	}
	if !q.GetRemove() && !q.GetStandby().GetRevoked() && q.GetStandby().GetIdentity() == nil {
		key, err := access.NewKey(put.Id, q.GetSecret())
		if err == nil && info.GetPolicy() != "" {
			// The policy was replicated from the source cluster, so only parse it, and skip the stricter checks for new
			// policies.
			_, err = access.ParseKeyPolicy([]byte(info.GetPolicy()))
		}
		if err != nil {
			return nil, err
		}
		sealer, err := v.cfg.Sealer()
		if err != nil {
			return nil, err
		}
		put.Row.Sealed = sealer.SealKey(key)
	}
	res, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_PutStandbyKey{PutStandbyKey: put}})
	return &pb.KeyStandbyAnswer{Version: res.GetVersion()}, err
}

func (v *Verbs) reserveName(ctx context.Context, x *pb.Identity) (*pb.KeyStandbyAnswer, error) {
	err := v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(_ state.Reader, cluster *record.Cluster, _ state.KeyTimes) error {
		return featurelevel.Check("the reserved name of another cluster", state.OwnersLevel, cluster.GetSettings().GetFeatureLevel())
	})
	if err != nil {
		return nil, err
	}
	res, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_PutStandbyKey{PutStandbyKey: &record.PutStandbyKey{Reserved: x}}})
	return &pb.KeyStandbyAnswer{Version: res.GetVersion()}, err
}

// ListStandby returns one page of the keys of other clusters, without their secrets.
func (v *Verbs) ListStandby(ctx context.Context, q *pb.KeyStandbyListRequest) (ans *pb.KeyStandbyListAnswer, err error) {
	err = v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader, _ *record.Cluster, _ state.KeyTimes) (err error) {
		if ans, err = state.ListStandbyKeys(r, q); err != nil {
			return err
		}
		for _, listed := range ans.GetKeys() {
			if key := listed.GetKey(); key != nil {
				key.Grants = describeGrants(key.Grants)
			}
		}
		return v.markLostSecrets(r, ans.GetKeys())
	})
	return ans, err
}

// markLostSecrets clears the listed version of each replicated access key whose secret cannot be decrypted, as after a
// restore without the recovery key. `ashlar replicate` then treats the key as changed, and copies it again.
func (v *Verbs) markLostSecrets(r state.Reader, listed []*pb.StandbyKey) error {
	sealer, err := v.cfg.Sealer()
	if err != nil {
		return nil // No new secret could be stored either.
	}
	for _, s := range listed {
		row, err := state.FindStandbyKey(r, s.GetKey().GetId())
		if err != nil {
			return err
		}
		if len(row.Sealed) > 0 && !sealer.HasSealed(row.Sealed) {
			s.Key.Version = nil
		}
	}
	return nil
}

// Promote activates an access key that was replicated from another cluster, or revokes it here if the source has
// revoked it. The replicated record is kept, so the request is idempotent.
func (v *Verbs) Promote(ctx context.Context, q *pb.KeyPromoteRequest) (*pb.KeyPromoteAnswer, error) {
	ans := &pb.KeyPromoteAnswer{}
	var change *record.Command
	err := v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader, cluster *record.Cluster, now state.KeyTimes) (err error) {
		ans.Outcome, change, err = v.planPromotion(r, cluster, q, now)
		return err
	})
	if err == nil && change != nil && !q.GetDryRun() {
		_, err = v.cfg.Propose(ctx, change)
	}
	return ans, err
}

// planPromotion returns the command that promotes a standby key, or nil if nothing changes.
func (v *Verbs) planPromotion(
	r state.Reader, cluster *record.Cluster, q *pb.KeyPromoteRequest, now state.KeyTimes,
) (outcome string, change *record.Command, err error) {
	row, err := state.FindStandbyKey(r, q.GetId())
	if err != nil {
		return "", nil, err
	}
	if identities.FromStandbyID(q.GetId()) != "" {
		return "", nil, protocol.Errorf(protocol.InvalidArgument, "the id names an identity, not an access key; `ashlar replicate promote` activates it")
	}
	own, err := state.FindKey(r, q.GetId())
	exists := err == nil
	if !exists && protocol.KindOf(err) != protocol.NotFound {
		return "", nil, err
	}
	theirs := row.Standby.Key
	expired := theirs.Ended || theirs.EndsUnixMs > 0 && theirs.EndsUnixMs <= now.UnixMs
	userID, noUser := findUserOfStandby(r, theirs)
	if noUser != nil && protocol.KindOf(noUser) != protocol.NotFound {
		return "", nil, noUser
	}
	// The keys of operators and gateways must survive the promotion of this site, regardless of the source cluster's keys.
	mayReplace := !state.GrantsFromPB(own.Grants).AllowSomewhere(access.OfCluster) &&
		(q.GetOverwrite() || !state.VersionFromPB(q.GetRejoined()).Less(state.VersionFromPB(own.Version)))
	switch {
	case q.GetOnlyEndSecret() && exists && mayReplace && !row.Standby.Revoked:
		return v.planEndOfSecret(r, own, row)
	case q.GetOnlyEndSecret():
		return protocol.KeyKept, nil, nil
	case expired && (!exists || own.HasEnded(now)):
		return protocol.KeyExpired, nil, nil
	case row.Standby.Revoked && !exists:
		return protocol.KeyUnchanged, nil, nil
	case !exists && !q.GetOverwrite() && state.CheckNotRevoked(r, q.GetId()) != nil:
		return protocol.KeyKept, nil, nil
	case exists && !expired && !row.Standby.Revoked && noUser == nil && own.UserId == userID && v.isSameKey(own, row):
		if own.InactiveByOwner { // At the source, an operator may have done it.
			change = &record.Command{Body: &record.Command_SetKey{SetKey: &record.SetKey{Id: own.ID, Inactive: true}}}
		}
		return protocol.KeyUnchanged, change, nil
	case exists && !mayReplace:
		return protocol.KeyKept, nil, nil
	case expired || row.Standby.Revoked:
		return protocol.KeyRevoked, &record.Command{Body: &record.Command_RemoveKey{RemoveKey: &record.RemoveKey{Id: q.GetId()}}}, nil
	case noUser != nil && !q.GetDryRun(): // Without its user, the key's limit would become a right.
		return "", nil, noUser
	}
	put := &record.ImportKey{
		Id: theirs.Id, Name: theirs.Name, Grants: theirs.Grants, Owner: theirs.Owner, Policy: theirs.Policy, Sealed: row.Sealed,
		UserId: userID, SelfMade: theirs.SelfMade, Inactive: theirs.Inactive, SetsEnd: true, IfVersion: own.Version, Revive: q.GetOverwrite(),
	}
	if put.Bindings = theirs.Bindings; put.Bindings == nil { // It was copied before the source had bound it.
		old := own.Key
		if !exists {
			old = &record.Key{Grants: put.Grants, Owner: put.Owner, Policy: put.Policy}
		}
		if put.Bindings, err = state.FindBindings(r, cluster, put.Id, put, old); err != nil {
			return "", nil, err
		}
	}
	if theirs.EndsUnixMs > 0 {
		put.KeepMs = min(uint64(theirs.EndsUnixMs-now.UnixMs), protocol.MaxKeyKeepMs)
	}
	if outcome = protocol.KeyAdded; exists {
		outcome = protocol.KeyChanged
	}
	return outcome, &record.Command{Body: &record.Command_ImportKey{ImportKey: put}}, nil
}

// planEndOfSecret returns the command that ends the secret of a key which the source has rotated or restricted, or nil. The
// key does not get the source's secret or rights, because the source gives nobody access before a promotion.
func (v *Verbs) planEndOfSecret(r state.Reader, own state.ClientKey, row *record.StandbyKey) (outcome string, change *record.Command, err error) {
	sealer, err := v.cfg.Sealer()
	if err != nil {
		return "", nil, err
	}
	theirs, err := sealer.OpenKey(own.ID, row.Sealed)
	if err != nil {
		return "", nil, err
	}
	isRestricted, err := isRestrictedAtSource(r, own, row.Standby.Key)
	if err != nil {
		return "", nil, err
	}
	unused := sealer.deriveUnusedSecret(own.ID)
	mayStay := v.hasSecret(own, theirs.Secret) && !isRestricted
	if mayStay || v.hasSecret(own, unused) {
		return protocol.KeyUnchanged, nil, nil
	}
	rotate := &record.RotateKey{Id: own.ID, Sealed: sealer.Seal(own.ID, unused), IfVersion: own.Version, FollowsSource: true}
	return protocol.KeyChanged, &record.Command{Body: &record.Command_RotateKey{RotateKey: rotate}}, nil
}

// isRestrictedAtSource reports whether a key may allow more here than at the source, or for longer.
func isRestrictedAtSource(r state.Reader, own state.ClientKey, theirs *pb.KeyInfo) (bool, error) {
	outlives := own.DueUnixMs == 0 || own.DueUnixMs-theirs.EndsUnixMs > sameEndMs
	switch {
	case own.Inactive:
		return false, nil
	case theirs.Inactive, theirs.EndsUnixMs > 0 && outlives:
		return true, nil
	case own.Owner == theirs.Owner && own.Policy == theirs.Policy && areSameGrants(own.Grants, theirs.Grants):
		return false, nil
	}
	put := &record.ImportKey{Id: own.ID, Owner: theirs.Owner, Grants: theirs.Grants, Policy: theirs.Policy}
	change := &record.Command{Body: &record.Command_ImportKey{ImportKey: put}}
	err := state.MarkKeptRights(r, change)
	return change.KeepsRightsAt == nil, err
}

// findUserOfStandby returns the id, in this cluster, of a replicated access key's user, or "" if the key has no user.
func findUserOfStandby(r state.Reader, key *pb.KeyInfo) (string, error) {
	if key.UserId == "" && key.User == "" {
		return "", nil
	}
	user, err := state.IdentityByID(r, key.UserId)
	if protocol.KindOf(err) == protocol.NotFound {
		user, err = state.FindIdentity(r, identities.User, cmp.Or(key.Owner, protocol.DefaultOwner), key.User)
	}
	return user.GetId(), err
}

// sameEndMs is how far the expiry of the same key may differ between two clusters. Each computes it with its own clock.
const sameEndMs = 60_000

func (v *Verbs) isSameKey(own state.ClientKey, row *record.StandbyKey) bool {
	sealer, err := v.cfg.Sealer()
	if err != nil {
		return false
	}
	theirs := row.Standby.Key
	key, err := sealer.OpenKey(own.ID, row.Sealed)
	return err == nil && v.hasSecret(own, key.Secret) && own.Name == theirs.Name && own.Owner == theirs.Owner && own.Policy == theirs.Policy &&
		own.Inactive == theirs.Inactive && own.SelfMade == theirs.SelfMade && (theirs.Bindings == nil || proto.Equal(own.Bindings, theirs.Bindings)) &&
		areSameGrants(own.Grants, theirs.Grants) &&
		max(own.DueUnixMs-theirs.EndsUnixMs, theirs.EndsUnixMs-own.DueUnixMs) <= sameEndMs
}
