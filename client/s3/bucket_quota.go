package s3

import (
	"errors"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// From these sizes on, the gateway checks the quota before it reads a body. A client that does not wait for 100
// Continue may see a reset connection instead of the early error, so for such a client the check is only worthwhile for
// long bodies.
const (
	minCheckedWaiting = 1 << 20
	minChecked        = 64 << 20
)

// checkQuota refuses an object or a part that would exceed the quota, so that the client need not send it. The
// authoritative check is at the commit.
func (q *request) checkQuota(bucket, name string, src *content) error {
	size, hasQuota := src.body.Size, q.row.Quota != (client.Amount{}) || q.row.OwnerHasQuota
	if hasQuota && q.recalled && (size < 0 || size > protocol.MaxInlineSize) {
		// A put that a policy denies gets no reservation, so it must not store blocks until the commit refuses it.
		if err := q.decide(); err != nil {
			return err
		}
	}
	if !hasQuota || size < minCheckedWaiting || size < minChecked && !expectsContinue(q.http) {
		return nil
	}
	if err := q.gateway.client.CheckQuota(q.ctx(), bucket, name, size); errors.Is(err, client.ErrQuotaExceeded) {
		return err
	}
	return nil
}
