package keys

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// recentSignIn is how long a person may change identities outside the console after the provider has admitted them.
const recentSignIn = 5 * time.Minute

// RequireRecentSignIn fails if the request is from a key or an STS session of a person whom the provider has not
// admitted lately. The leader has no token with which to ask about such credentials, so a dismissed person could use
// them to make keys that never expire. The console asks the provider itself.
func (v *Verbs) RequireRecentSignIn(ctx context.Context) error {
	h, _ := rpc.KeyOf(ctx).(*Holder)
	ids := h.Describe().GetIds()
	hasProvider := slices.ContainsFunc(ids, func(id string) bool { return identities.KindOfID(id) == identities.Provider })
	if !hasProvider || h.Session != nil && h.Session.Console {
		return nil
	}
	return v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader, cluster *record.Cluster, now state.KeyTimes) error {
		now = v.countToNow(cluster, now)
		isRecent := func(unixMs, elapsedMs int64) bool {
			return max(now.UnixMs-unixMs, now.ElapsedMs-elapsedMs) < recentSignIn.Milliseconds()
		}
		// A chained session can begin at any time, without a token of the provider.
		if s := h.Session; s != nil && s.Subject != "" && !s.Chained && isRecent(s.ends.UnixMs-s.lastsMs, s.ends.ElapsedMs-s.lastsMs) {
			return nil
		}
		for _, id := range ids {
			if identities.KindOfID(id) != identities.User {
				continue
			}
			user, err := state.IdentityByID(r, id)
			if err != nil {
				return explainEnd(err)
			}
			if account := user.GetAccount(); account != nil && !isRecent(account.SignedInUnixMs, account.SignedInElapsedMs) {
				return protocol.RefusedGrant.Errorf("the user %s signs in at a provider, so this change needs a sign-in of the last %.0f minutes; "+
					"sign in to the console again, or assume the role with a new token. Give a program a key that belongs to no such user",
					protocol.Quote(user.Name), recentSignIn.Minutes())
			}
		}
		return nil
	})
}
