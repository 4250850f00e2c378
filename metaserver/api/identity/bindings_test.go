package identity

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The keys of release 0.9 are bound to the owners of that moment, and a second site keeps the bindings of its source.
func TestOldAndPromotedKeysAreBound(t *testing.T) {
	w := newWorld(t)
	apply := func(c *record.Command) { w.ok(w.cfg.Propose(w.operator, c)) }
	find := func(id string) state.ClientKey {
		k, err := state.FindKey(w.table, id)
		w.want(0, err)
		return k
	}
	reaches := func(id, owner string) bool {
		p := w.cfg.Keys.HolderOf(find(id), protocol.Version{}).Principal()
		return access.Decide(&p, access.Request{Action: access.GetObject, Bucket: "backups", Name: "a"}, &access.Bucket{Owner: owner}, nil).Allowed
	}
	grants := []*pb.Grant{{Verbs: uint32(access.Read), Bucket: "backups"}}
	apply(&record.Command{Body: &record.Command_CreateBucket{CreateBucket: &pb.BucketCreateRequest{Bucket: "backups", Change: &pb.BucketChange{Owner: new("shop")}}}})
	apply(&record.Command{Body: &record.Command_ImportKey{ImportKey: &record.ImportKey{Id: "old", Grants: grants, Sealed: []byte("sealed")}}})
	if !reaches("old", "shop") {
		t.Error("a key that is not bound yet is locked out")
	}
	isDone, err := w.cfg.Keys.BindOld(w.operator, slog.New(slog.DiscardHandler))
	if !isDone || err != nil || !reaches("old", "shop") || reaches("old", "clinic") {
		t.Errorf("the old key is %v: %t, %v", find("old"), isDone, err)
	}

	theirs := &pb.KeyInfo{Id: "theirs", Grants: grants, Bindings: &pb.Bindings{Buckets: []*pb.Binding{{Bucket: "backups", Owner: "clinic"}}}}
	row := &record.StandbyKey{Standby: &pb.StandbyKey{Key: theirs, Source: []byte("the other site.!")}, Sealed: []byte("sealed")}
	apply(&record.Command{Body: &record.Command_PutStandbyKey{PutStandbyKey: &record.PutStandbyKey{Id: "theirs", Row: row}}})
	w.ok(w.cfg.Keys.Promote(w.operator, &pb.KeyPromoteRequest{Id: "theirs"}))
	if reaches("theirs", "shop") || !reaches("theirs", "clinic") {
		t.Errorf("the promoted key is %v", find("theirs"))
	}
}

func TestAKeyDoesNotTakeAReservedName(t *testing.T) {
	w := newWorld(t)
	w.shareBucket("personnel", "arn:aws:iam::acme:user/ann")
	ann := w.create(w.acme, &pb.Identity{Kind: pb.IdentityKind_IDENTITY_KIND_USER, Name: "ann"})
	w.ok(w.Delete(w.acme, &pb.IdentityDeleteRequest{Identity: ann}))
	w.want(protocol.Conflict, errOf(w.cfg.Keys.Import(w.operator, &pb.KeyImportRequest{Id: "ann", Secret: "a long secret", Owner: new("acme")})))
}

func TestAnOldKeyKeepsAnEmptyImplicitBucket(t *testing.T) {
	w := newWorld(t)
	old := &record.ImportKey{Id: "old", Owner: "shop", Grants: []*pb.Grant{{Verbs: uint32(access.All), Bucket: "spool"}}, Sealed: []byte("sealed")}
	w.ok(w.cfg.Propose(w.operator, &record.Command{Body: &record.Command_ImportKey{ImportKey: old}}))
	var log strings.Builder
	w.ok(w.cfg.Keys.BindOld(w.operator, slog.New(slog.NewTextHandler(&log, nil))))
	k, err := state.FindKey(w.table, "old")
	w.want(0, err)
	p := w.cfg.Keys.HolderOf(k, protocol.Version{}).Principal()
	for owner, want := range map[string]bool{access.Nobody: true, protocol.DefaultOwner: true, "shop": true, "clinic": false} {
		if d := access.Decide(&p, access.Request{Action: access.PutObject, Bucket: "spool", Name: "a"}, &access.Bucket{Owner: owner}, nil); d.Allowed != want {
			t.Errorf("in a bucket of %q: %s", owner, d)
		}
	}
	if !strings.Contains(log.String(), "key=old bucket=spool") {
		t.Errorf("the log is %q", log.String())
	}
}

func TestRebindingIsForOneBucket(t *testing.T) {
	w := newWorld(t)
	grants := []*pb.Grant{{Verbs: uint32(access.Read), Bucket: "backups"}, {Verbs: uint32(access.Read), Bucket: "photos"}}
	w.ok(w.cfg.Keys.Import(w.operator, &pb.KeyImportRequest{Id: "app", Secret: "a long secret", Grants: grants}))
	for _, g := range grants {
		create := &pb.BucketCreateRequest{Bucket: g.Bucket, Change: &pb.BucketChange{Owner: new("shop")}}
		w.ok(w.cfg.Propose(w.operator, &record.Command{Body: &record.Command_CreateBucket{CreateBucket: create}}))
	}
	q := &pb.KeyImportRequest{Id: "app", Update: true, KeepGrants: true, Rebind: []string{"photos"}}
	ans, err := w.cfg.Keys.Import(w.operator, q)
	if bound := ans.GetKey().GetBindings().GetBuckets(); err != nil || len(bound) != 1 || bound[0].Bucket != "photos" {
		t.Errorf("the bindings are %v: %v", bound, err)
	}
	q.Rebind = []string{"fotos"}
	w.want(protocol.InvalidArgument, errOf(w.cfg.Keys.Import(w.operator, q)))
}
