package access

import (
	"fmt"
	"slices"
	"strings"
)

// This file finds trust policies that admit other customers of a shared issuer. A CI service signs the tokens of all
// its customers with the same keys, and each of them can have a branch main or an environment production.

// sharedIssuer is a multi-tenant OIDC issuer, such as GitHub Actions, from which anybody can get a token for any
// audience.
type sharedIssuer struct {
	names []string
	// claims lists the JWT claims whose value begins with a name or id unique to one customer of the issuer. Within the
	// sub claim, such a value follows "NAME:", where NAME is in claims or labels. If labels is empty, sub itself is an
	// id.
	claims, labels []string
	example        string
}

var sharedIssuers = []sharedIssuer{
	// The claims actor and job_workflow_ref are left out: another customer's repository can produce tokens with
	// anybody's values.
	{
		[]string{"token.actions.githubusercontent.com"},
		[]string{"repository", "repository_id", "repository_owner", "repository_owner_id", "workflow_ref", "enterprise", "enterprise_id"},
		[]string{"repo"},
		"repo:ORG/REPO:*",
	},
	{
		[]string{"gitlab.com"},
		[]string{
			"project_path", "project_id", "namespace_path", "namespace_id", "job_project_path",
			"job_project_id", "job_namespace_path", "job_namespace_id", "groups_direct",
		},
		[]string{"project_path"},
		"project_path:GROUP/PROJECT:*",
	},
	{
		[]string{"agent.buildkite.com"},
		[]string{"organization_slug", "organization_id", "pipeline_id", "cluster_id"},
		[]string{"organization"},
		"organization:ORG:*",
	},
	{
		[]string{"app.terraform.io", "app.eu.terraform.io"},
		[]string{"terraform_organization_name", "terraform_organization_id", "terraform_project_id", "terraform_workspace_id"},
		[]string{"organization"},
		"organization:ORG:*",
	},
	{[]string{"accounts.google.com"}, []string{"hd", "google.compute_engine.project_id", "google.compute_engine.project_number"}, nil, "ID"},
}

// sharedClaims have the same value for all subjects of a provider, or one that the subject can choose.
var sharedClaims = []string{
	"aud", "oaud", "azp", "client_id", "app_id", "iss", "typ", "iat", "nbf", "exp", "jti", "nonce", "scope",
	"ref", "ref_type", "ref_path", "ref_protected", "base_ref", "head_ref", "branch", "tag", "sha", "build_branch", "build_tag",
	"environment", "environment_protected", "environment_action", "deployment_tier", "event_name", "pipeline_source",
	"workflow", "workflow_sha", "run_number", "run_attempt", "runner_environment", "repository_visibility", "project_visibility", "user_access_level",
}

// pathClaims are JWT claims, and subjectLabels are prefixes within the sub claim, whose values begin with an
// organization's name. They apply to every issuer, because CI services can also be self-hosted.
var (
	pathClaims    = []string{"repository", "repository_owner", "workflow_ref", "job_workflow_ref", "project_path", "namespace_path"}
	subjectLabels = []string{"repo:", "project_path:", "organization:", "owner:"}
)

// AdmitsStrangers reports whether a trust policy names an OIDC provider without restricting the subject of its tokens.
// Check rejects such a policy. Earlier releases have stored some, and those statements allow nothing.
func (p *Policy) AdmitsStrangers() bool {
	return slices.ContainsFunc(p.all(), func(s Statement) bool { return s.admitsStrangers() })
}

func (s *Statement) admitsStrangers() bool {
	shared := findSharedIssuer(s.issuer())
	return !s.Denies && s.assumesByWeb && s.issuer() != "" && !slices.ContainsFunc(s.conditions, func(c condition) bool { return c.limitsSubjects(shared) })
}

func refuseStrangers(issuer string) error {
	const why = "this trusts everybody who can get such a token from %s, including other people's repositories at a CI service; a branch, an environment or the audience is not enough, so add "
	if shared := findSharedIssuer(issuer); shared != nil {
		return fmt.Errorf(why+"StringLike on %[1]s:sub with %q, or StringEquals on %[1]s:%[3]s", issuer, shared.example, shared.claims[0])
	}
	return fmt.Errorf(why+"a condition on %[1]s:sub that names the subject or its whole organization before any wildcard", clip(issuer))
}

func findSharedIssuer(issuer string) *sharedIssuer {
	for _, shared := range sharedIssuers {
		if slices.Contains(shared.names, strings.ToLower(issuer)) {
			return &shared
		}
	}
	return nil
}

// limitsSubjects reports whether only chosen subjects can meet the condition. shared is nil for an unknown issuer.
func (c *condition) limitsSubjects(shared *sharedIssuer) bool {
	claim, isClaim := strings.CutPrefix(c.key, KeyClaim)
	if !isClaim || c.negated || c.ifExists || c.forAll || c.kind > likeText {
		return false
	}
	limits := limitsAtAnyIssuer
	if shared != nil {
		limits = shared.limits
	}
	return !slices.ContainsFunc(c.patterns, func(p pattern) bool { return p.hasVariables() || !limits(claim, p) })
}

func (s *sharedIssuer) limits(claim string, p pattern) bool {
	start, isAll := p.fixedStart()
	switch {
	case claim == "email":
		return p.namesMailDomain()
	case claim != "sub":
		return slices.Contains(s.claims, claim) && hasWholeName(start, isAll)
	case !strings.Contains(start, ":"):
		return isAll
	}
	// GitHub lets an organization choose the parts of sub, and their order.
	parts := strings.Split(start, ":")
	for i := 0; i+1 < len(parts); i++ {
		if slices.Contains(s.labels, parts[i]) || slices.Contains(s.claims, parts[i]) {
			return hasWholeName(parts[i+1], isAll || i+2 < len(parts))
		}
	}
	return false
}

func limitsAtAnyIssuer(claim string, p pattern) bool {
	start, isAll := p.fixedStart()
	switch {
	case slices.Contains(sharedClaims, claim):
		return false
	case slices.Contains(pathClaims, claim):
		return hasWholeName(start, isAll)
	case claim == "sub" && !isAll:
		for _, label := range subjectLabels {
			if rest, found := strings.CutPrefix(start, label); found {
				return hasWholeName(rest, false)
			}
			if strings.HasPrefix(label, start) {
				return p.namesMailDomain()
			}
		}
	}
	return slices.ContainsFunc(p, func(s segment) bool { return strings.Trim(s.String(), ":/") != "" })
}

// hasWholeName reports whether the first name in text ends before a wildcard follows: shop* also matches shoplifter.
func hasWholeName(text string, isAll bool) bool { return isAll || strings.IndexAny(text, "/:@") > 0 }

// fixedStart returns the text before the first wildcard, and whether that is all of p.
func (p pattern) fixedStart() (text string, isAll bool) {
	if at := slices.IndexFunc(p[0], func(one piece) bool { return one.anyChar }); at >= 0 {
		return p[0][:at].String(), false
	}
	return p[0].String(), len(p) == 1
}

// namesMailDomain reports whether p ends with @ and a domain without wildcards.
func (p pattern) namesMailDomain() bool {
	last := p[len(p)-1]
	if len(last) == 0 {
		return false
	}
	_, domain, _ := strings.Cut(last[len(last)-1].text, "@")
	return strings.Contains(domain, ".") && !strings.ContainsAny(domain, "/:")
}
