package iam

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

// findInline returns the index of the inline policy that the request names.
func (r *request) findInline(one *pb.Identity) (int, error) {
	name := r.params["PolicyName"]
	i := slices.IndexFunc(one.GetInlinePolicies(), func(p *pb.InlinePolicy) bool { return strings.EqualFold(p.GetName(), name) })
	if i < 0 {
		return 0, notFound("the %s %q has no inline policy %.128q", identities.KindName(one.GetKind()), one.GetName(), name)
	}
	return i, nil
}

func (k kind) putInline(r *request) (object, error) {
	return r.change(k, func(one *pb.Identity) error {
		put := &pb.InlinePolicy{Name: r.params["PolicyName"], Document: r.params["PolicyDocument"]}
		if i, err := r.findInline(one); err == nil {
			one.InlinePolicies[i] = put
		} else {
			one.InlinePolicies = append(one.InlinePolicies, put)
		}
		return nil
	})
}

func (k kind) getInline(r *request) (object, error) {
	one, err := r.find(k)
	if err != nil {
		return nil, err
	}
	i, err := r.findInline(one)
	if err != nil {
		return nil, err
	}
	p := one.GetInlinePolicies()[i]
	return object{{k.param, one.GetName()}, {"PolicyName", p.GetName()}, {"PolicyDocument", escapeDocument(p.GetDocument())}}, nil
}

func (k kind) listInline(r *request) (object, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	one, err := r.find(k)
	found, next := cutPage(p, one.GetInlinePolicies(), func(p *pb.InlinePolicy) string { return byName(p.GetName()) })
	return endPage(object{{"PolicyNames", listOf(found, (*pb.InlinePolicy).GetName)}}, next), err
}

func (k kind) deleteInline(r *request) (object, error) {
	return r.change(k, func(one *pb.Identity) error {
		i, err := r.findInline(one)
		if err == nil {
			one.InlinePolicies = slices.Delete(one.InlinePolicies, i, i+1)
		}
		return err
	})
}

func (k kind) attach(r *request) (object, error) {
	attached, err := r.find(policy)
	if err != nil {
		return nil, err
	}
	return r.change(k, func(one *pb.Identity) error {
		one.Attached = addOnce(one.GetAttached(), attached.GetName())
		return nil
	})
}

func (k kind) detach(r *request) (object, error) {
	attached, err := r.find(policy)
	if err != nil {
		return nil, err
	}
	return r.change(k, func(one *pb.Identity) error {
		if !slices.Contains(one.GetAttached(), attached.GetName()) {
			return notFound("the policy %q is not attached to the %s %q", attached.GetName(), identities.KindName(k.pb), one.GetName())
		}
		one.Attached = without(one.GetAttached(), attached.GetName())
		return nil
	})
}

func (k kind) listAttached(r *request) (object, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	one, err := r.find(k)
	if err != nil {
		return nil, err
	}
	all, err := r.getAll(policy, one.GetAttached()) // Their ARNs have their paths.
	found, next := cutPage(p, r.filterByPath(all), positionOf)
	return endPage(object{{"AttachedPolicies", listOf(found, func(one *pb.Identity) object {
		return object{{"PolicyName", one.GetName()}, {"PolicyArn", policy.arnOf(one)}}
	})}}, next), err
}

func (r *request) filterByPath(all []*pb.Identity) []*pb.Identity {
	return slices.DeleteFunc(all, func(one *pb.Identity) bool { return !r.hasPathPrefix(one) })
}

func positionOf(one *pb.Identity) string { return byName(one.GetName()) }
