package minioadmin

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

type attachBody struct {
	Policies    []string
	User, Group string
}

func attachPolicies(r *request) (any, error) { return r.changePolicies("policiesAttached", with) }

func detachPolicies(r *request) (any, error) { return r.changePolicies("policiesDetached", without) }

// changePolicies applies edit to the policies attached to a user or group. The response lists the added or removed
// policies under the key field.
func (r *request) changePolicies(field string, edit func(had, named []string) []string) (any, error) {
	var body attachBody
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	if len(body.Policies) == 0 || (body.User == "") == (body.Group == "") {
		return nil, invalid("the request must name at least one policy, and either a user or a group")
	}
	changed, err := r.editAttached(body, edit)
	if err == nil && len(changed) == 0 {
		err = awsquery.Errorf(http.StatusBadRequest, "XMinioAdminPolicyChangeAlreadyApplied", "the policy change is already in effect")
	}
	return encrypted{field: changed, "updatedAt": r.now().UTC()}, err
}

// setPolicies is the call of older clients. It replaces all attached policies.
func setPolicies(r *request) (any, error) {
	body := attachBody{Policies: strings.Fields(strings.ReplaceAll(r.Params["policyName"], ",", " "))}
	switch isGroup := r.Params["isGroup"]; isGroup {
	case "true":
		body.Group = r.Params["userOrGroup"]
	case "false":
		body.User = r.Params["userOrGroup"]
	default:
		return nil, invalid("isGroup must be true or false, not %.64q", isGroup)
	}
	_, err := r.editAttached(body, func(_, named []string) []string { return named })
	return nil, err
}

func (r *request) editAttached(body attachBody, edit func(had, named []string) []string) (changed []string, err error) {
	named := slices.Compact(slices.Sorted(slices.Values(body.Policies)))
	if len(named) > protocol.MaxAttachedPolicies {
		return nil, invalid("a request must name at most %d policies, not %d", protocol.MaxAttachedPolicies, len(named))
	}
	kind := identities.User
	if body.Group != "" {
		kind = identities.Group
	}
	holder, err := r.find(kind, cmp.Or(body.Group, body.User))
	if err != nil {
		return nil, err
	}
	for _, name := range named {
		policy, err := r.findPolicy(name)
		if err == nil && name == consoleAdmin && slices.Contains(edit(nil, named), name) {
			_, err = r.findOrCreate(policy)
		}
		if err != nil {
			return nil, err
		}
	}
	_, err = r.service.Update(r.ctx, identities.Ref(holder), func(x *pb.Identity) error {
		had := x.Attached
		x.Attached = edit(had, named)
		changed = append(without(x.Attached, had), without(had, x.Attached)...)
		return r.restrict(x)
	})
	if err == nil && kind == identities.Group {
		err = r.restrictUsersOf(holder)
	}
	return changed, err
}

func with(list, others []string) []string { return slices.Concat(list, without(others, list)) }

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(name string) bool { return slices.Contains(others, name) })
}
