package api

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/logging/load"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// maxShownGrants bounds what an error shows of the grants, in bytes.
const maxShownGrants = 200

// refuse returns the error for a request that is not allowed.
func (d *decider) refuse(q access.Request, decision access.Decision, rules *access.Bucket) error {
	c, action := &d.caller, rules.ActionOf(q)
	if verbs := action.Verbs(); decision.By == access.ByNothing && verbs != 0 && c.Key != "" && c.Policy == nil && c.Actor == nil && c.limit == nil {
		first := verbs & -verbs
		if action.Ways()[0] != first {
			return d.refuseByGrants(fmt.Sprintf("do %s on %s, which requires %s", action, protocol.Quote(q.Bucket+"/"+q.Name), action.Needs()))
		}
		return d.refuseByGrants(access.Need{Verb: first, Bucket: q.Bucket, Name: q.Name}.String())
	}
	reason := decision.String()
	if decision.By == access.ByBucketPolicy && c.Owner != rules.Owner && !c.IsOperator() {
		reason = load.HiddenDenial // its statements are not for strangers
	}
	place := protocol.Quote(q.Bucket + "/" + q.Name)
	switch {
	case q.Bucket == "":
		place = "all buckets"
	case q.IsPrefix:
		place = "all of " + place
	}
	err := protocol.RefusedGrant.Errorf("%s may not do %s on %s: %s", c.Name(), action, place, reason)
	if reason == load.HiddenDenial && c.via != nil {
		if i := slices.IndexFunc(c.Facts, func(f access.Fact) bool { return f.Key == access.KeySourceIP }); i >= 0 {
			d.api.load.NoteDenial(err.Detail, c.Facts[i].Value, decision.String(), time.Now())
		}
	}
	return err
}

// refuseByGrants returns the error for a caller that may not do something, for example "read anything".
func (d *decider) refuseByGrants(something string) error {
	texts := make([]string, len(d.caller.Grants))
	for i, g := range d.caller.Grants {
		texts[i] = g.String()
	}
	may := strings.Join(texts, " ")
	switch {
	case d.caller.Actor != nil:
		return protocol.RefusedGrant.Errorf("%s may not %s", d.caller.Name(), something)
	case may == "":
		return protocol.RefusedGrant.Errorf("%s may not %s; it has no grants", d.caller.Name(), something)
	case len(may) > maxShownGrants:
		may = may[:maxShownGrants] + "..."
	}
	return protocol.RefusedGrant.Errorf("%s may not %s; it may %s", d.caller.Name(), something, protocol.Quote(may))
}
