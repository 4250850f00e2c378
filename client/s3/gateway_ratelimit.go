package s3

import (
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/pacing/ratelimit"
	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newLimiter gives all clients with a rate limit together half of the gateway's memory, requests and connections.
func newLimiter(cfg Config, a *admission) *ratelimit.Limiter {
	requests := 2 * a.transfers.Limit() / plainCost
	for _, most := range []int{cfg.MaxRequests, cfg.Connections} {
		if most > 0 {
			requests = min(requests, int64(most))
		}
	}
	return ratelimit.New(ratelimit.Config{
		Fetch: admin.New(cfg.Client).RateLimits, MaxRequests: requests / 2, MaxMemory: a.transfers.Limit() / 2, Logger: cfg.Logger,
	})
}

// weigh scales c to the memory budget of transfers, so that one bound on rate-limited requests protects both budgets.
func (a *admission) weigh(c charge) int64 { return c.amount * a.transfers.Limit() / c.share.Limit() }

// limitSigned applies the rate limits of the key that has signed the request. The signature must be verified and must
// not have expired, or strangers could use up the key's allowance.
func (q *request) limitSigned() error {
	if q.anonymous {
		return nil
	}
	return q.applyLimits(func() []string {
		if q.ticket != nil {
			return q.ticket.limitSubjects
		}
		return []string{identities.LimitSubject(identities.KeyLimit(q.keyID)), identities.LimitSubject(identities.OwnerLimit(q.key.Owner))}
	})
}

// maxUnchargedBody is the largest body that a request may keep without a memory reservation while it waits for a rate limit.
const maxUnchargedBody = 4 << 10

// limitQuery applies the signer's rate limits to an STS, IAM or MinIO admin request. Only a metaserver can verify the
// signature, so this costs one more call in a cluster that has rate limits.
func (q *request) limitQuery(forward *pb.QueryRequest) error {
	if forward.GetKeyId() == "" || !q.gateway.limiter.HasLimits(q.ctx()) {
		return nil
	}
	identify := proto.CloneOf(forward)
	identify.Service = awsquery.IdentifyPrefix + forward.GetService()
	ans, err := q.sendQuery(identify)
	if err != nil || !q.verified { // The forwarded request gets the reason for the refusal.
		return err
	}
	var signer pb.KeyTicketAnswer
	if err := signer.UnmarshalVT(ans.GetBody()); err != nil {
		return err
	}
	if len(forward.GetBody()) <= maxUnchargedBody {
		return q.applyLimits(signer.GetLimitSubjects)
	}
	if q.limit.Begin(q.ctx(), q.gateway.limiter, signer.GetLimitSubjects, q.gateway.admission.weigh(q.charges[memoryCharge])) {
		return q.limit.Admit()
	}
	return nil
}

// limitAnonymous applies the rate limit of b's owner to an unsigned request.
func (q *request) limitAnonymous(b client.Bucket) error {
	if !q.anonymous || q.hasAppliedLimits { // A request for a website may start over.
		return nil
	}
	owner := b.Owner
	return q.applyLimits(func() []string { return []string{ratelimit.AnonymousSubject(owner)} })
}

// applyLimits waits until the rate limits admit the request. Meanwhile the request holds no memory and no admission slot.
func (q *request) applyLimits(subjects func() []string) error {
	q.hasAppliedLimits = true
	memory := q.charges[memoryCharge]
	if !q.limit.Begin(q.ctx(), q.gateway.limiter, subjects, q.gateway.admission.weigh(memory)) {
		return nil
	}
	// A cached bucket defers authorization, and a refused stranger must not learn which private buckets share a limit.
	if err := q.freshRow(); err != nil {
		return err
	}
	q.release()
	if err := q.limit.Admit(); err != nil {
		return err
	}
	return q.admitWith(memory)
}
