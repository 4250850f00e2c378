package minioimport

import (
	"testing"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAnImportRemembersItsSource(t *testing.T) {
	s, m := newSite(t), Import{Source: "old"}
	f := files{
		"policies": entries(policy("all", "Allow * docs/*")), "users": entries(user("ann"), user("bob"), user("eve")),
		"groups":        `{"staff": {"status": "enabled", "members": []}}`,
		"user_mappings": `{"ann": {"policy": "all"}, "bob": {"policy": "all"}}`, "svcaccts": entries(account("app", "ann", "")),
	}
	s.run(m, export(f).archive(t))
	noError(t, s.DeleteIdentity(t.Context(), &pb.IdentityDeleteRequest{Identity: &pb.IdentityRef{Kind: identities.User, Name: "eve"}}))
	s.run(m, export(f).archive(t), "user eve: was deleted here")

	wrong := export(files{"policies": entries(policy("other", "Allow * other/*"))}).archive(t)
	s.run(Import{Source: "another"}, wrong, "~user ann: not in this archive", "~user bob: not in this archive")
	s.run(m, wrong, "group staff: wrong one", "user ann: wrong one", "user bob: wrong one", "key ann: wrong one", "key app: wrong one", "key bob: wrong one")
	s.expect(true, "ann GetObject docs/x", "app GetObject docs/x", "bob GetObject docs/x")

	less := export(files{"policies": f["policies"], "users": entries(user("ann")), "user_mappings": `{"ann": {"policy": "all"}}`}).archive(t)
	for _, m.DryRun = range []bool{true, false} {
		s.run(m, less, "~group staff: disables", "~user bob: disables", "~key bob: disables", "~key app: disables")
		s.expect(m.DryRun, "app GetObject docs/x", "bob GetObject docs/x")
	}
	s.expect(true, "ann GetObject docs/x")
	s.run(m, less)
}
