package state_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestControlCharactersNeedLevel3: every command that a build of level 2 refuses for such a name is still refused at that level.
func TestControlCharactersNeedLevel3(t *testing.T) {
	const name, bucket = "Icon\r", "limits"
	move := inlineRequest("plain", 1)
	move.Removes = &pb.ObjectVersion{Bucket: bucket, Name: name, Version: sampleVersion()}
	copyPrefix := func(from, to string) *record.Command {
		return &record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: &pb.CopyPrefixRequest{Bucket: bucket, Prefix: from, ToBucket: "other", ToPrefix: to}}}
	}
	commands := []*record.Command{
		commitCommand(inlineRequest(name, 1)),
		commitCommand(move),
		copyPrefix(name, ""),
		copyPrefix("", name),
		{Body: &record.Command_CopyPage{CopyPage: &pb.UploadCopyRequest{
			Upload: idOf("upload"), Sources: []*pb.CopySource{{Bucket: bucket, Name: name, Version: sampleVersion(), Blocks: 1}},
		}}},
		{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: bucket, Prefix: name}}},
		{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: bucket, Items: []*pb.DeleteItem{{Name: "plain"}, {Name: name}}}}},
		{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: bucket, Name: name}}},
		{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{Items: []*record.TrashItem{{Bucket: bucket, Name: name}}}}},
	}
	for _, level := range []uint32{2, 3} {
		m := newMachine(t)
		m.bootstrapAt(level, 3)
		for i, c := range commands {
			r := m.applyOne(c)
			refused := protocol.Kind(r.Kind) == protocol.Unsupported && strings.Contains(r.Detail, "control character") && strings.Contains(r.Detail, "level 3")
			if refused != (level == 2) || protocol.Kind(r.Kind) == protocol.InvalidArgument || level == 3 && i == 0 && r.Kind != 0 {
				t.Errorf("%s (%d) at level %d: %v", state.CommandName(c), i, level, r)
			}
		}
	}
}

// TestKeysHaveNoControlCharacters: their rule is the same at every level.
func TestKeysHaveNoControlCharacters(t *testing.T) {
	for _, c := range [][2]string{{"a\n", "p"}, {"a", "p\n"}} {
		key := &record.PutKey{Name: c[0], Grants: []*pb.Grant{{Verbs: uint32(access.All), Bucket: "limits", Prefix: c[1]}}}
		if err := state.Validate(&record.Command{Body: &record.Command_PutKey{PutKey: key}}); err == nil || !strings.Contains(err.Error(), "control characters") {
			t.Errorf("%q: %v", c, err)
		}
	}
}
