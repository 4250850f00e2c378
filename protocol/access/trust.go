package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file reads what policies say about roles: trust policies, and sts:AssumeRole in the others.

const (
	assumeAction      = "sts:assumerole"
	assumeByWebAction = "sts:assumerolewithwebidentity"
)

// idleTrustActions often accompany sts:AssumeRole in AWS trust policies. They have no effect here, because Ashlar's STS
// rejects the parameters that need them.
var idleTrustActions = []string{"sts:tagsession", "sts:setsourceidentity", "sts:setcontext", "sts:assumerolewithsaml"}

// ParseTrustPolicy reads the policy that says who may assume a role. The error is MalformedPolicy, and names the place.
func ParseTrustPolicy(text []byte) (*Policy, error) { return (&policyParser{ofRole: true}).parse(text) }

// readTrust reads a statement of a trust policy, whose effect is known. f has the fields of readStatement.
func (r *policyParser) readTrust(n *node, f []*node, s *Statement) error {
	principal, conditions := f[2], f[7]
	for _, resource := range f[5:7] {
		if resource != nil {
			return errorAt(resource.nameAt, "a trust policy must not have a %s, because it applies to its role", resource.name)
		}
	}
	if principal == nil {
		return errorAt(n.at, "Principal is missing; a trust policy must say who may assume the role")
	}
	if err := r.readTrusted(principal, s); err != nil {
		return err
	}
	action, negated, err := oneOf(n, "Action", f[3], f[4])
	if err == nil {
		err = readTrustActions(action, negated, s)
	}
	if err == nil && conditions != nil {
		err = r.readConditions(conditions, s)
	}
	if err != nil || s.Denies {
		return err
	}
	switch issuer := s.issuer(); {
	case issuer != "" && !s.assumesByWeb:
		r.noteMistake(action.at, errors.New("a Federated principal needs the action sts:AssumeRoleWithWebIdentity"))
	case s.admitsStrangers():
		r.noteMistake(n.at, refuseStrangers(issuer))
	case issuer == "" && !s.assumes:
		r.noteMistake(action.at, errors.New("only a Federated principal has a web identity; the others need the action sts:AssumeRole"))
	}
	return nil
}

func (r *policyParser) readTrusted(n *node, s *Statement) error {
	s.principals = []principalName{}
	f := []*node{n, nil, nil}
	if n.text != "*" {
		var err error
		if f, err = n.fields(`a Principal other than "*"`, "AWS", "Federated", "Service"); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(f, func(list *node) bool { return list != nil }) {
		return errorAt(n.at, "Principal must not be empty")
	}
	for i, parse := range []func(string) (principalName, error){parsePrincipal, parseFederated} {
		if f[i] == nil {
			continue
		}
		err := f[i].eachText(func(text string) error {
			name, err := parse(text)
			if err == nil && len(s.principals) > 0 && name.issuer != s.issuer() {
				// With several principals in one statement, its conditions could be evaluated on the JWT claims of
				// another issuer.
				return errors.New("a provider needs a statement of its own")
			}
			s.principals = append(s.principals, name)
			return err
		})
		if err != nil {
			return err
		}
	}
	if f[2] != nil {
		r.addNote("statement %d trusts a service of AWS, which has no effect", s.Number)
	}
	if !s.Denies && slices.Contains(s.principals, principalName{}) {
		r.addNote("statement %d trusts *, which means the role's own owner; name other owners", s.Number)
	}
	return nil
}

// parseFederated parses a Federated principal: the ARN of an OIDC provider, or just its issuer if the provider and the
// role have the same owner.
func parseFederated(text string) (principalName, error) {
	name := principalName{issuer: IssuerName(text)}
	if strings.HasPrefix(text, "arn:") {
		arn, _ := ParseARN(text)
		if name = (principalName{}); arn.Kind == KindProvider {
			name = principalName{owner: arn.Account, issuer: IssuerName(arn.Name)}
		}
	}
	if name.issuer == "" || strings.Contains(text, "*") {
		return name, fmt.Errorf("a Federated principal must be %sACCOUNT:%s/ISSUER, not %q", iamPrefix, KindProvider, clip(text))
	}
	return name, nil
}

// TrustedIssuers returns the issuers whose tokens a trust policy may accept, in the form of [IssuerName].
func (p *Policy) TrustedIssuers() (issuers []string) {
	for i := range p.all() {
		if s := &p.statements[i]; !s.Denies && s.issuer() != "" && !slices.Contains(issuers, s.issuer()) {
			issuers = append(issuers, s.issuer())
		}
	}
	return issuers
}

// issuer returns the issuer of the OIDC provider that the statement trusts, or "".
func (s *Statement) issuer() string {
	if len(s.principals) == 0 {
		return ""
	}
	return s.principals[0].issuer
}

func readTrustActions(n *node, negated bool, s *Statement) error {
	err := n.eachText(func(text string) error {
		p, _ := parsePattern(strings.ToLower(text), true, false)
		assumes, byWeb := p.matches(assumeAction), p.matches(assumeByWebAction)
		if !assumes && !byWeb && !slices.ContainsFunc(idleTrustActions, p.matches) {
			return fmt.Errorf("the actions of a trust policy must be sts:AssumeRole or sts:AssumeRoleWithWebIdentity, not %q", clip(text))
		}
		s.assumes, s.assumesByWeb = s.assumes || assumes, s.assumesByWeb || byWeb
		return nil
	})
	s.assumes, s.assumesByWeb = s.assumes != negated, s.assumesByWeb != negated
	return err
}

// findKeyOf returns the canonical spelling of a condition key. In a statement that trusts an OIDC provider,
// ISSUER:CLAIM refers to a JWT claim.
func (s *Statement) findKeyOf(name string) string {
	issuer := s.issuer()
	for _, prefix := range []string{issuer + ":", issuer + "/:"} { // AWS keeps the last slash of an issuer
		if issuer != "" && len(name) > len(prefix) && hasPrefixFold(name, prefix) {
			return KeyClaim + name[len(prefix):]
		}
	}
	return FindConditionKey(name)
}

// readAssumeStatement reads the rest of a statement that covers sts:AssumeRole and no S3 action. Earlier releases
// stored such statements in key policies without validation, so an error in one must not invalidate the policy: an
// Allow then allows nothing, and a Deny denies every role. The same goes for MinIO's form without a resource.
func (r *policyParser) readAssumeStatement(n *node, f []*node, s *Statement) error {
	cost, mistake := r.cost, r.policy.mistake
	r.cost = r.assumeCost
	err := r.readResourcesAndConditions(n, f, s)
	r.cost, r.assumeCost = cost, r.cost
	if r.isStrict && (f[5] != nil || f[6] != nil) {
		return err
	}
	if r.policy.mistake = mistake; err != nil {
		s.roles, s.conditions, s.notResources = nil, nil, s.Denies
		r.addNote("statement %d is about sts:AssumeRole, and allows no role or denies all: %v", s.Number, err)
	}
	return nil
}

// addRole adds to s a Resource pattern that can match the ARN of a role.
func (r *policyParser) addRole(text string, s *Statement) error {
	p, err := parsePattern(text, true, r.variables)
	if err != nil {
		return err
	}
	s.roles = append(s.roles, p)
	return r.addCost(p.searchCost())
}
