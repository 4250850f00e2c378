package api

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/reservation"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (a *API) usageGet(ctx context.Context, q *pb.UsageRequest) (*pb.UsageAnswer, error) {
	if err := checkLevel(q.GetLevel()); err != nil {
		return nil, err
	}
	return read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, func(r state.Reader, q *pb.UsageRequest) (*pb.UsageAnswer, error) {
		ans, err := state.BucketUsage(r, q)
		if err != nil {
			return nil, err
		}
		d := deciderOf(ctx)
		return ans, d.run(r, func() error { return d.noteMoves(ans) })
	})
}

// usageList returns one page of the per-bucket usage listing, omitting internal buckets and those that the caller may
// not list.
func (a *API) usageList(ctx context.Context, q *pb.BucketListRequest) (*pb.UsageAnswer, error) {
	if err := checkList(&pb.ListRequest{Prefix: q.GetPrefix(), After: q.GetAfter(), Limit: q.GetLimit(), Level: q.GetLevel()}); err != nil {
		return nil, err
	}
	return read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, func(r state.Reader, q *pb.BucketListRequest) (*pb.UsageAnswer, error) {
		d := deciderOf(ctx)
		var ans *pb.UsageAnswer
		pager := bucketPager[*pb.BucketUsage]{name: (*pb.BucketUsage).GetBucket, shows: d.seesUsage}
		pager.read = func(after string, limit uint32) (_ []*pb.BucketUsage, _ string, err error) {
			ans, err = state.ListUsage(r, &pb.BucketListRequest{Prefix: q.GetPrefix(), After: after, Limit: limit})
			return ans.GetBuckets(), ans.GetNext(), err
		}
		err := d.run(r, func() error {
			buckets, next, err := pager.page(ctx, q.GetAfter(), q.GetLimit())
			if err != nil {
				return err
			}
			ans.Buckets, ans.Next = buckets, next
			return d.noteMoves(ans)
		})
		return ans, err
	})
}

func (d *decider) seesUsage(b *pb.BucketUsage) (bool, error) {
	if b.GetBucket() == protocol.BackupBucket || b.GetBucket() == protocol.GatewayBucket {
		return false, nil
	}
	switch err := onBucket(d, access.ListBucket, b); {
	case isRefusal(err):
		return false, nil
	case err != nil:
		return false, err
	}
	return d.seesName(b.GetBucket())
}

// quotaCheck reads the newest state, so that it accounts for quota that a delete has just freed.
func (a *API) quotaCheck(ctx context.Context, q *pb.QuotaCheckRequest) (*pb.QuotaCheckAnswer, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *pb.QuotaCheckRequest) (*pb.QuotaCheckAnswer, error) {
		d := deciderOf(ctx)
		ans, err := &pb.QuotaCheckAnswer{}, error(nil)
		if q.GetReservation() == nil || q.GetSize() > 0 && !d.hidesUsage {
			ans, err = state.CheckQuota(r, q, d.caller.Owner)
		}
		if err == nil && q.GetReservation() != nil {
			ans.Conflict, err = a.reserveQuota(r, q, d.hidesUsage)
		}
		return ans, err
	})
}

func (a *API) reserveQuota(r state.Reader, q *pb.QuotaCheckRequest, hidesUsage bool) (conflict string, err error) {
	asked := q.GetReservation()
	put := reservation.Put{Object: q.GetBucket() + "/" + q.GetName(), Held: asked.GetHeld(), Ended: asked.GetEnded()}
	if len(asked.GetId()) != len(put.ID) {
		return "", invalidArgument("the id of a reservation must have %d bytes, not %d", len(put.ID), len(asked.GetId()))
	}
	put.ID = protocol.ID(asked.GetId())
	put.Freed, err = state.ScanByteQuotas(r, q, func(of string, limit, used uint64) {
		put.Quotas = append(put.Quotas, reservation.Quota{Of: of, Limit: limit, Used: used})
	})
	if err != nil {
		return "", err
	}
	if hidesUsage {
		return a.reserveForAnyName(put, q)
	}
	return a.reservations.Reserve(time.Now(), put, q.GetSize()), nil
}

// reserveForAnyName reveals neither the object that the put would replace, nor the bucket's owner. It assumes that the
// put frees as much as it stores, so only the bound on uncommitted bytes applies.
func (a *API) reserveForAnyName(put reservation.Put, q *pb.QuotaCheckRequest) (conflict string, err error) {
	quota := "the quota of bucket " + q.GetBucket() + " or of its owner"
	if slices.ContainsFunc(put.Quotas, func(x reservation.Quota) bool { return q.GetSize() > max(x.Limit, x.Used) }) {
		return "", protocol.Errorf(protocol.QuotaExceeded, "the upload exceeds %s; ask an operator to raise it", quota)
	}
	put.Freed = math.MaxUint64
	if a.reservations.Reserve(time.Now(), put, q.GetSize()) != "" {
		return "running and failed uploads exceed " + quota + "; try again in ten minutes", nil
	}
	return "", nil
}

// rateLimits reads this metaserver's own state, so the polling of gateways costs no round of Raft.
func (a *API) rateLimits(ctx context.Context, q *pb.RateLimitsRequest) (*pb.RateLimitsAnswer, error) {
	if sender := senderOf(ctx); !sender.IsGateway() {
		return nil, protocol.RefusedGrant.Errorf("only a key with the grant gateway, or an operator, may list the rate limits")
	}
	return readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, q, state.RateLimits)
}
