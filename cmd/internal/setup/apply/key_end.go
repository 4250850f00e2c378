package apply

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	day = 24 * time.Hour
	// maxClockError is how far this machine's clock may be behind before an unchanged expiry looks too late.
	maxClockError = day
)

// planRevocation handles a key with `revoked: true`. current is nil if the cluster has no key with this id.
func (k wantedKey) planRevocation(ctx context.Context, p *Plan, operator *admin.Client, id string, current *pb.KeyInfo) error {
	change := Change{Kind: "key", Name: k.name, ID: id, Setting: "revoked", Old: "false", New: "true"}
	if current != nil {
		p.add(func(ctx context.Context, _ *Result) error {
			err := operator.RevokeKey(ctx, id)
			if protocol.KindOf(err) == protocol.NotFound {
				return protocol.Errorf(protocol.Changed, "%w", err) // Another machine has revoked it.
			}
			return err
		}, change)
		return nil
	}
	// Only a refused import tells a revoked key from one that has never existed.
	_, err := operator.ImportKey(ctx, &pb.KeyImportRequest{
		Id: id, Name: k.name, Secret: access.Secret(securerandom.Bytes(access.SecretSize)).Text(), Grants: FirstKeyGrants(), DryRun: true,
	})
	if protocol.KindOf(err) == protocol.PreconditionFailed {
		return nil
	} else if err != nil {
		return err
	}
	owner := *cmp.Or(k.owner, new(protocol.DefaultOwner))
	for other, err := range operator.Keys(ctx) {
		if err != nil {
			return err
		}
		isNamesake := other.GetName() == k.name || other.GetId() == k.name
		if isNamesake && cmp.Or(other.GetOwner(), protocol.DefaultOwner) == owner {
			change.Refused = fmt.Sprintf("no key has ever had the id %s, but the key %s has this name; to revoke that one, write `id: %[2]s`", id, other.GetId())
			p.add(nil, change)
			return nil
		}
	}
	p.Warnings = append(p.Warnings, fmt.Sprintf("key %s: no key has ever had the id %s, so nothing was revoked; check it with `ashlar key list`", k.name, id))
	return nil
}

// planExpiry moves an expiry that cannot come from the declared period: it is too soon after the key's creation, or too
// far from now. The period then counts from this change. An expired key stays so.
func (k wantedKey) planExpiry(p *Plan, operator *admin.Client, subject Change, current *pb.KeyInfo) {
	if k.keepMs == 0 || current.GetEndsUnixMs() == 0 || current.GetEnded() {
		return
	}
	keep, ends := time.Duration(k.keepMs)*time.Millisecond, time.UnixMilli(current.GetEndsUnixMs())
	lifetime := ends.Sub(time.UnixMilli(current.GetCreatedUnixMs()))
	if lifetime >= keep && time.Until(ends)-maxClockError <= keep {
		return
	}
	subject.Setting, subject.Old, subject.New = "expires", text.Duration(lifetime.Round(time.Second)), text.Duration(keep)
	run := func(ctx context.Context, _ *Result) error {
		// Without a secret, Replace neither changes that nor brings a revoked key back.
		_, err := operator.ImportKey(ctx, &pb.KeyImportRequest{
			Id: subject.ID, KeepMs: k.keepMs, Update: true, Replace: true, KeepName: true, KeepGrants: true,
		})
		return err
	}
	p.add(run, subject)
}
