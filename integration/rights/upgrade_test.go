//go:build scenarios

package rights

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
)

func TestStoredRoleThatAdmitsStrangers(t *testing.T) {
	tier.Need(t, tier.Full)
	s := &site{Machine: server.NewMachine(t, cluster.BuildReleased(t, t.Context(), cluster.FourthRelease), nil), t: t}
	trust := func(claim, value string) string {
		return s.write("trust.json", document(object{
			"Effect": allow, "Action": "sts:AssumeRoleWithWebIdentity", "Principal": object{"Federated": issuer}, "Condition": object{"StringLike": object{issuer + ":" + claim: value}},
		}))
	}
	expectWarning := func(want bool) {
		t.Helper()
		if out, err := s.Try("doctor"); strings.Contains(out, "these roles: release") != want || out == "" {
			t.Errorf("doctor says %s%v", out, err)
		}
	}
	s.Start("data")
	s.Run("provider", "create", "ci", "--issuer", "https://"+issuer, "--audience", "ashlar")
	s.Run("role", "create", "release", "--trust", trust("ref", "refs/heads/main"))
	s.Stop()
	s.SetBinary(ashlar)
	setup := s.write("setup.yaml", "roles:\n  release: {trust-file: trust.json}\n")
	s.endpoint = s.Start("data", "--setup", setup).Endpoint
	if out, err := s.Try("role", "create", "new", "--trust", "trust.json"); err == nil || !strings.Contains(out+err.Error(), "trusts everybody") {
		t.Errorf("a new role: %s%v", out, err)
	}
	s.Run("bucket", "create", "docs")
	s.Run("key", "create", "--allow", "replicate", "--allow", "secrets", "--save", "site.key")
	login := s.logIn("client")
	for _, hasOwnRole := range []bool{false, true} {
		second := startSite(t)
		if hasOwnRole {
			second.Run("role", "create", "release", "--trust", document(idleTrust))
		}
		second.Run("replicate", "--keys", "--from-login", login, "--from-key", filepath.Join(s.Dir, "site.key"))
		if out := second.Run("replicate", "promote", "--all", "--overwrite"); !strings.Contains(out, "admits other organizations, and so has no effect") {
			t.Errorf("the promotion says %s", out)
		}
	}
	s.Run("role", "show", "release")
	s.Run("role", "set", "release", "--disabled")
	expectWarning(false)
	s.Run("role", "set", "release", "--disabled=false")
	expectWarning(true)
	s.Run("role", "set", "release", "--trust", trust("sub", "repo:shop/*"))
	expectWarning(false)
}
