package keys

import (
	"cmp"
	"context"
	"log/slog"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This file binds the buckets that keys name to their owners (state/key_bindings.go).

// prepareNew gives a new key its bindings.
func (v *Verbs) prepareNew(ctx context.Context, put *record.PutKey) error {
	return v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader, cluster *record.Cluster, _ state.KeyTimes) (err error) {
		put.Bindings, err = state.FindBindings(r, cluster, put.Id, put, nil)
		return err
	})
}

// bindImported gives cmd its bindings, and reports whether the request changes those of old, which is empty for a new key.
func bindImported(r state.Reader, cluster *record.Cluster, q *pb.KeyImportRequest, cmd *record.ImportKey, old *record.Key) (isRebound bool, err error) {
	cmd.Bindings, err = state.FindBindings(r, cluster, cmd.Id, cmd, old, q.GetRebind()...)
	return len(q.GetRebind()) > 0 && !proto.Equal(cmd.Bindings, old.GetBindings()), err
}

// checkIDIsFree refuses a new key without a user that policies would take for a former user.
func checkIDIsFree(r state.Reader, cmd *record.ImportKey) error {
	user := &pb.Identity{Kind: identities.User, Owner: cmp.Or(cmd.Owner, protocol.DefaultOwner), Name: cmd.Id}
	if isReserved, err := state.IsNameReserved(r, user); err != nil || !isReserved || cmd.UserId != "" {
		return err
	}
	place, err := state.FindPolicyThatAdmits(r, user)
	if place == nil || err != nil {
		return err
	}
	return protocol.Errorf(protocol.Conflict, "%s still admits a former %s, and a key with this id would inherit that; first remove the name from that policy",
		place.Title, identities.Title(user))
}

// BindOld binds the keys from below feature level 10 to the present owners of the buckets that they name. It reports
// whether all keys are bound. Only the leader can do so.
func (v *Verbs) BindOld(ctx context.Context, log *slog.Logger) (isDone bool, err error) {
	for after, more := "", true; more; {
		var commands []*record.BindKey
		err := v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader, cluster *record.Cluster, _ state.KeyTimes) (err error) {
			var page []state.ClientKey
			if isDone = cluster.GetSettings().GetFeatureLevel() >= featurelevel.Floor; !isDone { // The store is being migrated.
				return nil
			}
			if page, more, err = state.ListKeysIf(r, after, protocol.MaxListPage, state.ClientKey.NeedsBindings); err != nil {
				return err
			}
			for _, k := range page {
				bindings, err := state.FindBindings(r, cluster, k.ID, k.Key, k.Key)
				if err == nil {
					err = logBindings(log, r, cluster, k)
				}
				if err != nil {
					return err
				}
				after, commands = k.ID, append(commands, &record.BindKey{Id: k.ID, Bindings: bindings})
			}
			return nil
		})
		if err != nil || !isDone {
			return false, err
		}
		for _, bind := range commands {
			if _, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_BindKey{BindKey: bind}}); err != nil {
				return false, err
			}
		}
	}
	return true, nil
}

// logBindings tells the operator of the names in an old key that do not mean a bucket of its own owner.
func logBindings(log *slog.Logger, r state.Reader, cluster *record.Cluster, k state.ClientKey) error {
	for _, name := range k.NamedBuckets() {
		switch owner, err := state.FindOwner(r, cluster, name); {
		case err != nil:
			return err
		case owner == "":
			log.Warn("a key names a bucket that does not exist, and will reach it only if it belongs to the key's owner or the default owner; "+
				"if another owner creates it, run `ashlar key set KEY --rebind BUCKET`", "key", k.ID, "bucket", name)
		case owner != cmp.Or(k.Owner, protocol.DefaultOwner):
			log.Info("binding a key to another owner's bucket", "key", k.ID, "bucket", name, "owner", owner)
		}
	}
	return nil
}
