package api

import (
	"context"
	"strconv"

	"github.com/ashlar/ashlar/internal/backup/exportaccess"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// caller is the principal on whose behalf a request runs.
type caller struct {
	access.Principal
	// via is the gateway that sends the request for its client; nil for a direct request.
	via *access.Principal
	// ticket is the access key for which the gateway has presented a delegation ticket, if any.
	ticket *keys.Holder
	// limit, if not nil, is a permission boundary: these grants must allow the request too.
	limit access.Grants
	// serves is the S3 request that the gateway is handling, if any. The gateway's auxiliary requests are authorized as
	// that request: using protocol.GatewayBucket, and reading the bucket's settings or the object's metadata.
	serves access.Request
	// isRelayed is set if the principal has signed an STS or IAM request, which a gateway has passed on with its Facts.
	isRelayed bool
	// isVisitor marks the anonymous client of a website (authz_website.go).
	isVisitor bool
	// exportSnapshot is set in the requests of an export (authz_export.go).
	exportSnapshot string
	// mark is set in the requests of the server that moves MinIO's data in (authz_move.go).
	mark movemark.Sender
}

// The grants of clients without a key, by the role of their certificate. A blockserver has none. Without TLS, everybody
// is an operator.
var (
	grantsOfOperator = access.Grants{{Verbs: access.Admin}}
	grantsOfClient   = access.Grants{{Verbs: access.All}}
)

// findCaller returns the principal on whose behalf ctx's request runs. A gateway acts for its client only in requests
// that name buckets or objects. In requests about client sessions, blocks and keys, it acts as itself.
func (a *API) findCaller(ctx context.Context, namesObjects bool) (caller, error) {
	mark, delegation, err := cutMoveMark(ctx)
	if err != nil || delegation == "" || !namesObjects {
		return caller{Principal: senderOf(ctx), mark: mark}, err
	}
	if snapshot := exportaccess.Parse(delegation); snapshot != "" {
		return caller{Principal: senderOf(ctx), exportSnapshot: snapshot}, nil
	}
	c, err := a.findDelegate(ctx, senderOf(ctx), delegation)
	c.mark = mark
	return c, err
}

// senderOf returns who has sent ctx's request.
func senderOf(ctx context.Context) access.Principal {
	if holder, ok := rpc.KeyOf(ctx).(*keys.Holder); ok {
		return holder.Principal()
	}
	if rpc.HasRole(ctx, operators) {
		return access.Principal{Owner: protocol.DefaultOwner, Grants: grantsOfOperator}
	}
	if rpc.HasRole(ctx, trust.Block) {
		return access.Principal{Owner: protocol.DefaultOwner}
	}
	return access.Principal{Owner: protocol.DefaultOwner, Grants: grantsOfClient}
}

// sender returns the principal that sent the request, which is also the one that reads and writes the blocks.
func (c *caller) sender() *access.Principal {
	if c.via != nil {
		return c.via
	}
	return &c.Principal
}

// connectionFacts returns the policy condition values of a request that does not come through a gateway.
func connectionFacts(ctx context.Context) access.Facts {
	facts := access.Facts{{Key: access.KeySecureTransport, Value: strconv.FormatBool(rpc.CertificateOf(ctx) != "")}}
	if from := rpc.Caller(ctx); from.IsValid() {
		facts = append(facts, access.Fact{Key: access.KeySourceIP, Value: from.Unmap().String()})
	}
	if rpc.CertificateOf(ctx) != "" {
		facts = append(facts, access.Fact{Key: access.KeyTLSVersion, Value: "1.3"}) // package trust accepts no other
	}
	return facts
}
