package iam

import (
	"strings"

	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// readProviders returns all OIDC providers of the owner. IAM does not paginate them, and only operators create them.
func (r *request) readProviders() (all []*pb.Identity, err error) {
	q := &pb.IdentityListRequest{Kind: provider.pb, Owner: r.caller.Owner}
	for {
		ans, err := r.service.List(r.ctx, q)
		if err != nil {
			return nil, err
		}
		all = append(all, ans.GetIdentities()...)
		if q.After = ans.GetNext(); len(q.After) == 0 {
			return all, nil
		}
	}
}

// findProvider looks a provider up by the issuer in the ARN, because the CLI can give a provider any name.
func (r *request) findProvider() (*pb.Identity, error) {
	arn, err := r.arn(provider)
	if err != nil {
		return nil, err
	}
	all, err := r.readProviders()
	if err != nil {
		return nil, err
	}
	for _, one := range all {
		if access.IssuerName(one.GetProvider().GetIssuer()) == arn.Name {
			return one, nil
		}
	}
	return nil, notFound("no provider has the issuer %.256q", arn.Name)
}

func createProvider(r *request) (object, error) {
	issuer := r.params["Url"]
	one, err := r.add(provider, &pb.Identity{
		Name:     access.IssuerName(issuer),
		Provider: &pb.Provider{Issuer: issuer, Audiences: r.params.List("ClientIDList"), Thumbprints: r.params.List("ThumbprintList")},
	})
	return object{{provider.param, provider.arnOf(one)}, {"Tags", listOf(one.GetTags(), describeTag)}}, err
}

// shortenIssuer leaves out https://, as AWS does. An issuer with a port keeps it: Terraform would take the host for a
// scheme, and replace the provider in every run.
func shortenIssuer(issuer string) string {
	rest := strings.TrimPrefix(issuer, "https://")
	if host, _, _ := strings.Cut(rest, "/"); strings.Contains(host, ":") {
		return issuer
	}
	return rest
}

func getProvider(r *request) (object, error) {
	one, err := r.find(provider)
	return object{
		{"Url", shortenIssuer(one.GetProvider().GetIssuer())},
		{"ClientIDList", listOfTexts(one.GetProvider().GetAudiences())},
		{"ThumbprintList", listOfTexts(one.GetProvider().GetThumbprints())},
		{"CreateDate", formatDate(one.GetCreatedUnixMs())},
		{"Tags", listOf(one.GetTags(), describeTag)},
	}, err
}

func listProviders(r *request) (object, error) {
	all, err := r.readProviders()
	return object{{"OpenIDConnectProviderList", listOf(all, func(one *pb.Identity) object { return object{{"Arn", provider.arnOf(one)}} })}}, err
}

func (r *request) changeProvider(edit func(*pb.Provider)) (object, error) {
	return r.change(provider, func(one *pb.Identity) error {
		edit(one.GetProvider())
		return nil
	})
}

func addAudience(r *request) (object, error) {
	return r.changeProvider(func(p *pb.Provider) { p.Audiences = addOnce(p.Audiences, r.params["ClientID"]) })
}

func removeAudience(r *request) (object, error) {
	return r.changeProvider(func(p *pb.Provider) { p.Audiences = without(p.Audiences, r.params["ClientID"]) })
}

func updateThumbprints(r *request) (object, error) {
	return r.changeProvider(func(p *pb.Provider) { p.Thumbprints = r.params.List("ThumbprintList") })
}
