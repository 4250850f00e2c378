package minioimport

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// expiryTolerance is how far a key's expiry may be from that in MinIO. A request states the key's lifetime, so clock
// skew shifts the expiry.
const expiryTolerance = time.Minute

func (r *run) isOwn(k *pb.KeyInfo) bool {
	return cmp.Or(k.Owner, protocol.DefaultOwner) == r.result.Owner
}

func (r *run) requestFor(x *item, k *key) *pb.KeyImportRequest {
	q := &pb.KeyImportRequest{
		Id: k.id, Secret: string(k.secret), Name: k.name, Owner: &r.result.Owner, User: x.want.Name, Policy: &k.limit, Inactive: &k.inactive,
	}
	if !k.ends.IsZero() {
		q.KeepMs = uint64(max(min(time.Until(k.ends), maxKeyLife).Milliseconds(), 1))
	}
	return q
}

// endsLike reports whether the existing key have expires at the same time as k, or earlier only because of the maximum
// key lifetime.
func (k *key) endsLike(have *pb.KeyInfo) bool {
	if k.ends.IsZero() || have.GetEndsUnixMs() == 0 {
		return k.ends.IsZero() == (have.GetEndsUnixMs() == 0)
	}
	ends := time.UnixMilli(have.EndsUnixMs)
	isCapped := ends.Before(k.ends) && ends.Sub(time.UnixMilli(have.CreatedUnixMs)) > maxKeyLife-expiryTolerance
	return isCapped || ends.Sub(k.ends).Abs() <= expiryTolerance
}

func (r *run) failKey(k *key, why string) {
	k.failed = true
	r.note(Problem{Kind: "key", Name: k.id, What: "is left out: " + why})
}

// compareKeys checks those of a user's keys whose id already exists in the cluster, and decides whether each is
// identical, is replaced, or is a conflict.
func (r *run) compareKeys(ctx context.Context, x *item) error {
	for _, k := range x.keys {
		have := r.keys[k.id]
		if have == nil || x.failed {
			continue
		}
		if !r.isOwn(have) || !strings.EqualFold(have.User, x.want.Name) {
			r.failKey(k, "a key with this id exists here, and is not its user's; revoke that key, and import with --overwrite")
			continue
		}
		q := r.requestFor(x, k)
		q.DryRun, q.KeepName = true, true
		resp, err := r.admin.ImportKey(ctx, q) // only the cluster can compare the secret
		if err != nil && !isRefusal(err) {
			return err
		}
		switch k.isHere = err == nil && !resp.GetChanged() && k.endsLike(have); {
		case k.isHere:
		case r.Overwrite:
			k.replaces = true
		default:
			r.failKey(k, "it exists here with another secret, policy, status or expiry; --overwrite replaces it")
		}
	}
	return nil
}

func (r *run) importKey(ctx context.Context, x *item, k *key) error {
	counts := &r.result.Keys
	outcome := &counts.Created
	switch {
	case x.failed || k.failed:
	case k.isHere:
		outcome = &counts.Present
	case k.replaces:
		outcome = &counts.Replaced
		fallthrough
	default:
		if err := r.sendKey(ctx, x, k); err != nil {
			return err
		}
	}
	if x.failed || k.failed {
		outcome = &counts.LeftOut
	}
	r.count(outcome)
	return nil
}

func (r *run) sendKey(ctx context.Context, x *item, k *key) error {
	q := r.requestFor(x, k)
	q.Replace, q.DryRun = r.Overwrite, r.DryRun
	if r.DryRun && k.replaces {
		return nil
	} else if r.DryRun { // The user may be missing. This asks only whether the id was revoked.
		q.User, q.Inactive, q.Policy = "", nil, new(miniopolicy.DenyListOfBuckets())
	}
	resp, err := r.admin.ImportKey(ctx, q)
	switch {
	case protocol.KindOf(err) == protocol.PreconditionFailed && !r.Overwrite:
		r.failKey(k, protocol.AsError(err).Detail+"; --overwrite imports it")
	case isRefusal(err):
		r.failKey(k, protocol.AsError(err).Detail)
	case err != nil:
		return err
	case !r.DryRun && !k.endsLike(resp.GetKey()):
		r.note(Problem{
			Kind: "key", Name: k.id,
			What: "expires at another time than in MinIO, because the clocks of this machine and the cluster differ; set them, and import with --overwrite",
		})
	}
	return nil
}
