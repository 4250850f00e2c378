package identity

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (w *world) shareBucket(bucket, principal string) {
	w.Helper()
	policy := fmt.Sprintf(`{"Statement": {"Effect": "Allow", "Principal": {"AWS": %q}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::%s/*"}}`,
		principal, bucket)
	change := &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(policy)}}}
	_, err := w.cfg.Propose(w.operator, &record.Command{Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{Bucket: bucket, Change: change}}})
	if protocol.KindOf(err) == protocol.NoSuchBucket {
		_, err = w.cfg.Propose(w.operator, &record.Command{Body: &record.Command_CreateBucket{CreateBucket: &pb.BucketCreateRequest{Bucket: bucket, Change: change}}})
	}
	w.want(0, err)
}

func trusting(principal string) string {
	return fmt.Sprintf(`{"Statement": {"Effect": "Allow", "Principal": {"AWS": %q}, "Action": "sts:AssumeRole"}}`, principal)
}

func TestFormerNameIsReserved(t *testing.T) {
	w := newWorld(t)
	user := func(name string) *pb.Identity { return &pb.Identity{Kind: identities.User, Owner: "acme", Name: name} }
	put := func(x *pb.Identity) error { return errOf(w.Put(w.operator, &pb.IdentityPutRequest{Identity: x})) }
	remove := func(ref *pb.IdentityRef) { w.ok(w.Delete(w.operator, &pb.IdentityDeleteRequest{Identity: ref})) }
	rename := func(ref *pb.IdentityRef, name string) error {
		return w.edit(w.operator, ref, func(x *pb.Identity) { x.Name = name })
	}

	w.shareBucket("personnel", "arn:aws:iam::acme:user/ann")
	ann, bob := w.create(w.acme, user("ann")), w.create(w.acme, user("bob"))
	w.want(0, rename(ann, "anna"))
	w.want(protocol.Conflict, rename(bob, "ann"))
	w.want(0, rename(ann, "ann"))
	remove(ann)
	if err := put(user("ANN")); protocol.KindOf(err) != protocol.Conflict || !strings.Contains(err.Error(), "personnel") {
		t.Errorf("a second ann: %v", err)
	}
	if _, err := w.Put(w.acme, &pb.IdentityPutRequest{Identity: user("ann")}); err == nil || strings.Contains(err.Error(), "personnel") {
		t.Errorf("a tenant, for whom the bucket is another owner's, gets %v", err)
	}
	late := user("ann")
	late.Id, late.Path = identities.MakeID(identities.User, [identities.RandomSize]byte{1}), "/"
	w.want(protocol.Changed, errOf(w.cfg.Propose(w.operator, &record.Command{Body: &record.Command_PutIdentity{PutIdentity: &record.PutIdentity{Identity: late}}})))
	w.create(w.rival, &pb.Identity{Kind: identities.User, Name: "ann"})
	w.shareBucket("personnel", "arn:aws:iam::acme:user/app")
	w.want(0, put(user("ann")))

	w.ok(w.cfg.Keys.Import(w.operator, &pb.KeyImportRequest{Id: "app", Secret: "a long secret", Owner: new("acme")}))
	w.ok(w.cfg.Propose(w.operator, &record.Command{Body: &record.Command_RemoveKey{RemoveKey: &record.RemoveKey{Id: "app"}}}))
	w.want(protocol.Conflict, put(user("App")))

	build := &pb.Identity{Kind: identities.Role, Owner: "acme", Name: "build", TrustPolicy: trusting("acme")}
	w.create(w.acme, &pb.Identity{Kind: identities.Role, Name: "deploy", TrustPolicy: trusting("arn:aws:iam::acme:role/build")})
	remove(w.create(w.acme, build))
	w.want(protocol.Conflict, put(build))
}

func TestPersonIsIssuerAndSubject(t *testing.T) {
	w := newWorld(t)
	provider := w.create(w.operator, &pb.Identity{
		Kind: identities.Provider, Name: "corp", Provider: &pb.Provider{Issuer: "https://typo.example", Audiences: []string{"ashlar"}},
	})
	w.want(0, w.edit(w.operator, provider, func(x *pb.Identity) { x.Provider.Issuer = "https://sso.example" }))
	w.create(w.operator, &pb.Identity{Kind: identities.Group, Name: "staff", Mirror: &pb.Mirror{Provider: "corp", Group: "staff"}})
	var count byte
	signIn := func(subject string) *pb.Identity {
		t.Helper()
		count++
		cluster, err := state.ClusterRow(w.table)
		w.want(0, err)
		res, err := w.cfg.Propose(w.operator, &record.Command{Body: &record.Command_SignIn{SignIn: &record.SignIn{
			ProviderId: provider.Id, Subject: subject, ClaimedGroups: []string{"staff"}, Names: []string{"ann", "ann-2"},
			NewUserId: identities.MakeID(identities.User, [identities.RandomSize]byte{count}), Verified: state.VersionToPB(state.PresentVersion(cluster)),
		}}})
		w.want(0, err)
		user, err := state.IdentityByID(w.table, res.GetIdentity().GetId())
		w.want(0, err)
		return user.Identity
	}
	w.shareBucket("personnel", "arn:aws:iam::ashlar:user/ann")
	w.ok(w.Delete(w.operator, &pb.IdentityDeleteRequest{Identity: identities.Ref(signIn("1"))}))
	if other, same := signIn("2").Name, signIn("1").Name; other != "ann-2" || same != "ann" {
		t.Errorf("after the deletion of ann, another person is %s, and she is %s", other, same)
	}

	found, err := w.Get(w.operator, &pb.IdentityGetRequest{Identity: provider})
	w.want(0, err)
	found.Identity.Provider.Issuer = "https://other.example"
	move := &pb.IdentityPutRequest{Identity: found.Identity, IfVersion: found.Identity.Version, DryRun: true}
	w.want(protocol.Conflict, errOf(w.Put(w.operator, move)))
	late := &record.PutIdentity{Identity: found.Identity, IfVersion: found.Identity.Version}
	w.want(protocol.Conflict, errOf(w.cfg.Propose(w.operator, &record.Command{Body: &record.Command_PutIdentity{PutIdentity: late}})))
	move.DryRun, move.KeepUsers = false, true
	w.ok(w.Put(w.operator, move))
}
