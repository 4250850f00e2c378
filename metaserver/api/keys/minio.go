package keys

import (
	"context"
	"fmt"
	"net/http"

	"github.com/ashlar/ashlar/internal/minio/miniocall"
	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// MinIO admin calls are signed for the service s3, and gateways hold their clients' signing keys for that service, so a
// gateway could forge such calls. Therefore only a gateway that already has operator rights may forward them. The
// signed region must be empty, so that another gateway cannot forge a call with the signing key for an S3 client's
// region.

// MinIOCall is a call of MinIO's admin API with a valid signature.
type MinIOCall struct {
	Name   string
	Params awsquery.Params
	Signer Signer
	// Secret is the access key that signed the call. It also encrypts the request and response bodies.
	Secret access.Key
}

// CheckMinIOCall is CheckQuery for a call of MinIO's admin API that gateway has forwarded.
func (v *Verbs) CheckMinIOCall(ctx context.Context, gateway *access.Principal, q *pb.QueryRequest) (c MinIOCall, err error) {
	target, err := checkCanonicalRequest(q, v.cfg.Now())
	if err != nil {
		return c, err
	}
	if c.Name = miniocall.Find(target.method, target.path); c.Name == "" {
		return c, refuseSignature("a signature for the service s3 must be for a MinIO admin call that this metaserver serves")
	}
	if !gateway.IsOperator() {
		return c, awsquery.Errorf(http.StatusForbidden, "AccessDenied",
			"admin calls need a gateway with an operator's login, and this one has only the grant gateway; use the S3 port of `ashlar server`, or the commands `ashlar user`, `ashlar policy` and `ashlar key`")
	}
	if q.GetRegion() != "" {
		return c, refuseSignature(fmt.Sprintf("an admin call must be signed with an empty region, not %q", q.GetRegion()))
	}
	if c.Signer, c.Secret, err = v.findQuerySigner(ctx, q); err == nil {
		c.Params, err = awsquery.Parse(target.query)
	}
	return c, err
}
