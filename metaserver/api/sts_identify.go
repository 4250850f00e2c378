package api

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/minio/miniocall"
	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/protocol/pb"
)

// identifySigner verifies the signature of a forwarded request without running it, so that the gateway can apply rate
// limits first. The body of the response is a pb.KeyTicketAnswer with only LimitSubjects. The response is empty for a
// request that would be refused as unauthenticated or malformed.
func (a *API) identifySigner(ctx context.Context, service string, q *pb.QueryRequest) (*pb.QueryAnswer, error) {
	q = proto.CloneOf(q)
	q.Service = service
	ans := &pb.QueryAnswer{}
	signer, err := a.verifyQuery(ctx, q)
	if err != nil && awsquery.AsRefusal(err) != nil {
		return ans, nil
	} else if err != nil {
		return nil, err
	}
	noteSigner(ans, signer)
	// An operator must be able to disable a key that uses up the allowance of the operator's own owner.
	if p := signer.Principal(); p.IsOperator() {
		return ans, nil
	}
	subjects, err := a.keys.LimitSubjects(ctx, signer.Holder)
	if err == nil {
		ans.Body, err = (&pb.KeyTicketAnswer{LimitSubjects: subjects}).MarshalVT()
	}
	return ans, err
}

func (a *API) verifyQuery(ctx context.Context, q *pb.QueryRequest) (keys.Signer, error) {
	if q.GetService() == miniocall.Service {
		call, err := a.keys.CheckMinIOCall(ctx, new(senderOf(ctx)), q)
		return call.Signer, err
	}
	signer, _, err := a.keys.CheckQuery(ctx, q)
	return signer, err
}
