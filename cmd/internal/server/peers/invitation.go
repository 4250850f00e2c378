package peers

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// RequestInvitation is for a command that knows the cluster secret. It asks each peer once, until one invites it.
// cfg.Self names the command in that peer's log.
func RequestInvitation(ctx context.Context, cfg Config) (Invitation, error) {
	if err := cfg.Check(); err != nil {
		return Invitation{}, err
	}
	asker, kind := &Port{cfg: cfg}, protocol.Unavailable
	var failures []string
	for _, peer := range cfg.Peers {
		r, err := asker.ask(ctx, peer, request{Invite: true}, statusTimeout+inviteTimeout)
		if err == nil && r.Invitation != nil {
			return *r.Invitation, nil
		}
		if err != nil {
			r.Failure = protocol.AsError(err).Detail
		}
		if protocol.KindOf(err) == protocol.Unauthorized {
			kind = protocol.Unauthorized
		}
		failures = append(failures, fmt.Sprintf("%s: %s", peer, cmp.Or(r.Failure, "it is not in a cluster yet")))
	}
	return Invitation{}, protocol.Errorf(kind, "no machine has made a join token; name one that runs with --peers and this secret: %s",
		strings.Join(failures, "; "))
}
