package metaserver_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestRestoreKeepsIdentities: a backup has users, their groups and their keys, with the same ids.
func TestRestoreKeepsIdentities(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	var before, after pb.IdentityListAnswer
	for _, x := range []*pb.Identity{
		{Kind: identities.Group, Owner: "acme", Name: "staff", Attached: []string{"readonly"}},
		{Kind: identities.User, Owner: "acme", Name: "ann", Groups: []string{"staff"}},
	} {
		g.mustCall(protocol.PathIdentityPut, &pb.IdentityPutRequest{Identity: x}, &pb.IdentityPutAnswer{})
	}
	var made pb.KeyCreateAnswer
	g.mustCall(protocol.PathKeyCreate, &pb.KeyCreateRequest{Owner: "acme", User: "ann"}, &made)
	g.mustCall(protocol.PathIdentityList, &pb.IdentityListRequest{AllOwners: true}, &before)
	path := g.saveBackup()
	g.stop(0)
	g.configs[0].Dir += "-anew"
	g.configs[0].RestoreFrom, g.configs[0].RestoreGeneration = path, 2
	g.start(0)
	g.waitReady()
	g.mustCall(protocol.PathIdentityList, &pb.IdentityListRequest{AllOwners: true}, &after)
	if before.Version = after.Version; len(after.Identities) != 2 || after.Version.Generation != 2 || !proto.Equal(&before, &after) {
		t.Errorf("%v have become %v", &before, &after)
	}
	var keys pb.KeyListAnswer
	g.mustCall(protocol.PathKeyList, &pb.KeyListRequest{Owner: "acme", User: "ann"}, &keys)
	if len(keys.Keys) != 1 || !proto.Equal(keys.Keys[0], made.Key) {
		t.Errorf("the key %v has become %v", made.Key, keys.Keys)
	}
}
