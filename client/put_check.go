package client

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// minCheckedSize is the size from which sending the content in vain costs more than a round trip.
const minCheckedSize = 1 << 20

// knownSize returns the size of the content, or 0 if only its end will tell.
func (p *put) knownSize() int64 { return max(p.options.sizeHint, p.source.size()) }

// checkEarly returns the error with which the commit would refuse the put's precondition or lock now. A put with neither
// sends no request. Other errors are left to the commit, which decides in any case. Quotas have their own reservation.
func (p *put) checkEarly(ctx context.Context) error {
	q := &pb.QuotaCheckRequest{Bucket: p.request.GetBucket(), Name: p.request.GetName(), Precondition: p.request.GetPrecondition()}
	// A caller that names the bucket has read its settings, as gateways do. Backup programs lock every object.
	if p.request.GetInBucket() == nil {
		q.Lock = p.request.GetLock()
	}
	if q.Precondition == nil && q.Lock == nil {
		return nil
	}
	err := p.client.meta.Read(ctx, protocol.PathQuotaCheck, q, &pb.QuotaCheckAnswer{})
	switch protocol.KindOf(err) {
	case protocol.PreconditionFailed, protocol.NoObjectLock:
		return p.markExisting(err)
	}
	return nil
}
