package keys_test

import (
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A leader of release 0.9 has proposed whatever a client sent in the field is_place.
func TestAMalformedGrantSpoilsNoListing(t *testing.T) {
	l := newLog(t)
	v := newVerbs(l)
	want := &pb.Grant{Verbs: uint32(access.Read), Bucket: "docs", Prefix: "a/"}
	malformed := proto.CloneOf(want)
	malformed.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 1330, protowire.BytesType), []byte{0xff}))
	grants := []*pb.Grant{malformed}
	standby := &record.StandbyKey{
		Standby: &pb.StandbyKey{Key: &pb.KeyInfo{Id: "the-standby-key", Grants: grants}, Source: []byte("the other source")},
		Sealed:  []byte("secret"),
	}
	for _, c := range []*record.Command{
		{Body: &record.Command_ImportKey{ImportKey: &record.ImportKey{Id: "the-own-key", Grants: grants, Sealed: []byte("secret")}}},
		{Body: &record.Command_PutStandbyKey{PutStandbyKey: &record.PutStandbyKey{Id: "the-standby-key", Row: standby}}},
	} {
		if _, err := l.propose(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	own, err := v.List(t.Context(), &pb.KeyListRequest{})
	if err != nil {
		t.Fatal(err)
	}
	replicated, err := v.ListStandby(t.Context(), &pb.KeyStandbyListRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, listed := range []*pb.KeyInfo{own.Keys[0], replicated.Keys[0].Key} {
		sent, err := listed.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		var received pb.KeyInfo
		if err := received.UnmarshalVT(sent); err != nil || !proto.Equal(received.Grants[0], want) {
			t.Errorf("a client decodes %s as %v, %v", listed.Id, &received, err)
		}
	}
}
