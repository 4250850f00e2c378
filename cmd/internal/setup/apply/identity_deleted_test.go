package apply

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAStartCreatesNoDeletedIdentity(t *testing.T) {
	w := startWorld(t)
	w.apply("groups: {staff: {}}", "group staff: create")
	w.check(admin.New(w.c).DeleteIdentity(t.Context(), &pb.IdentityDeleteRequest{Identity: &pb.IdentityRef{Kind: identities.Group, Name: "staff"}}))
	s := w.parse("{groups: {staff: {}}, users: {ann: {groups: [staff]}, staff: {}}}")
	r, err := s.Ensure(t.Context(), w.c)
	if err != nil || lines(r.Changes) != "user staff: create" || !strings.Contains(lines(r.Skipped), "group staff: create: refused: it was deleted") {
		t.Fatalf("%+v, %v", r, err)
	}
	w.apply("groups: {staff: {}}", "group staff: create")
	if r, err = s.Ensure(t.Context(), w.c); err != nil || len(r.Skipped) > 0 || w.plan(s) != "" {
		t.Errorf("after apply: %+v, %v", r, err)
	}
}

func TestADeletedIdentityStopsNeitherAStartNorADisabling(t *testing.T) {
	w := startWorld(t)
	const keep = `policies: {keep: {document: {Version: "2012-10-17", Statement: [{Effect: Deny, Action: "s3:*", Resource: "*"}]}}}`
	_, err := w.parse("{"+keep+", users: {ann: {}}}").Apply(t.Context(), w.c)
	w.check(err)
	w.check(admin.New(w.c).DeleteIdentity(t.Context(), &pb.IdentityDeleteRequest{Identity: &pb.IdentityRef{Kind: identities.Policy, Name: "keep"}}))
	s := w.parse("{" + keep + ", groups: {staff: {attach: keep}}, users: {ann: {groups: [staff], disabled: true}, bob: {groups: [staff]}}}")
	r, err := s.Ensure(t.Context(), w.c)
	if err != nil || lines(r.Changes) != "user ann: disabled: false -> true" || len(r.Skipped) != 4 {
		t.Errorf("%+v, %v", r, err)
	}
}
