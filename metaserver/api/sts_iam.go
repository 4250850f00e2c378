package api

import (
	"context"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/metaserver/api/iam"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// serveIAM serves an IAM request, and records the action in ans. It checks the signer's permission itself: a.identities
// authorizes each call, but some actions make none.
func (a *API) serveIAM(ctx context.Context, action string, params awsquery.Params, ans *pb.QueryAnswer) (any, error) {
	if iam.HasAction(action) {
		ans.Action = action
	}
	d := deciderOf(ctx)
	if err := d.requireSomewhere(access.ManageIdentities); err != nil {
		return nil, err
	}
	caller := iam.Caller{Owner: d.caller.Owner}
	if actor := d.caller.Actor; actor != nil {
		caller.User, caller.IsRole = actor.User, actor.Role != ""
	}
	return iam.Serve(ctx, a.identities, caller, action, params)
}
