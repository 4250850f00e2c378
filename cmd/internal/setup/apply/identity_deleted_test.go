package apply

import (
	"testing"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (w world) deleteIdentity(kind pb.IdentityKind, name string) {
	w.Helper()
	w.check(admin.New(w.c).DeleteIdentity(w.Context(), &pb.IdentityDeleteRequest{Identity: &pb.IdentityRef{Kind: kind, Name: name}}))
}

// The cluster remembers only one of the groups, so the audit log must know of the other.
func TestAStartCreatesNoDeletedIdentity(t *testing.T) {
	w := startWorld(t)
	w.apply("groups: {staff: {}}", "group staff: create")
	w.byHand("groups: {old: {}}")
	w.deleteIdentity(identities.Group, "staff")
	w.deleteIdentity(identities.Group, "old")
	const text = "{groups: {staff: {}, old: {}}, users: {ann: {groups: [staff]}, staff: {}}}"
	skipped := []string{"group staff: create: refused: it was deleted", "group old: create: refused: it was deleted", "user ann: create"}
	w.starts("a", text, "user staff: create", skipped...)
	w.starts("a", text, "", skipped...)
	w.byHand("groups: {staff: {}, old: {}}")
	w.starts("a", text, "user ann: create\nuser ann: groups: none -> staff")
}

func TestADeletedIdentityStopsNeitherAStartNorADisabling(t *testing.T) {
	w := startWorld(t)
	const keep = `policies: {keep: {document: {Version: "2012-10-17", Statement: [{Effect: Deny, Action: "s3:*", Resource: "*"}]}}}`
	w.start("a", "{"+keep+", users: {ann: {}}}")
	w.deleteIdentity(identities.Policy, "keep")
	w.starts("a", "{"+keep+", groups: {staff: {attach: keep}}, users: {ann: {groups: [staff], disabled: true}, bob: {groups: [staff]}}}",
		"user ann: disabled: false -> true", "policy keep: create", "group staff: create", "user ann: groups", "user bob: create")
}
