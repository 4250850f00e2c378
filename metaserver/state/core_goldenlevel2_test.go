package state_test

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// sampleLevel2 returns every command that is new in feature level 2.
func sampleLevel2() []*record.Command {
	token, secret := []byte("token id"), []byte(strings.Repeat("s", 32))
	return slices.Concat([]*record.Command{
		{NowUnixMs: 6, LedMs: 70_000, LedTerm: 1, Body: &record.Command_Tick{Tick: &record.Tick{}}},
		{NowUnixMs: 7, Body: &record.Command_PutJoinToken{PutJoinToken: &record.PutJoinToken{Id: token, Role: "block", SecretHash: secret, KeepMs: 9000, Uses: 2}}},
		{NowUnixMs: 8, Body: &record.Command_UseJoinToken{UseJoinToken: &record.UseJoinToken{Id: token, SecretHash: secret, Key: []byte("key of 16 bytes.")}}},
		{Body: &record.Command_RemoveJoinToken{RemoveJoinToken: &record.RemoveJoinToken{Id: token}}},
		{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{
			Items: []*record.TrashItem{{Bucket: "bucket", Name: "gone", Version: sampleVersion(), IfDueUnixMs: 1}},
			Asked: &pb.TrashEmptyRequest{Bucket: "bucket", Prefix: "g"}, Next: "gone", NextVersion: sampleVersion(),
		}}},
	}, sampleKeyCommands(), []*record.Command{
		{Body: &record.Command_CopyPage{CopyPage: &pb.UploadCopyRequest{
			Upload: idOf("upload"), Page: 1, Sources: []*pb.CopySource{{Bucket: "bucket", Name: "name", Version: &pb.Version{Generation: 1, Counter: 9}, Offset: 300, Blocks: 2}},
		}}},
		commitCommand(&pb.CommitRequest{
			Bucket: "bucket", Name: "name", Removes: &pb.ObjectVersion{Bucket: "bucket", Name: "other", Version: &pb.Version{Generation: 1, Counter: 9}},
		}),
		{Body: &record.Command_RevokeCertificate{RevokeCertificate: &pb.CertificateRevokeRequest{Id: idOf("stolen")}}},
		{Body: &record.Command_ReplaceAuthority{ReplaceAuthority: &record.ReplaceAuthority{Certificates: [][]byte{[]byte("new"), []byte("old")}, KeepOld: true, LogInAgain: true, Issuer: []byte("id")}}},
		{Body: &record.Command_DropOldAuthority{DropOldAuthority: &record.DropOldAuthority{IfVersion: sampleVersion(), Members: []string{"member"}, Nodes: []uint32{1}}}},
		{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: 1, Answers: true, IfIncarnation: 1}}},
		{ByAuthority: []byte("id"), Body: &record.Command_PutRecoveryKey{PutRecoveryKey: &record.RecoveryKey{PublicKey: []byte(strings.Repeat("p", 32)), Name: "ABCDE"}}},
		copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: "bucket", Prefix: "n", ToBucket: "other", ToPrefix: "m", Moves: true}),
		copyStepCommand(protocol.Version{Generation: 2, Counter: 99}, 10),
	})
}

// sampleRowsLevel2 returns every row with fields that are new in feature level 2. Only
// these fields are set.
func sampleRowsLevel2() []sample {
	return []sample{
		{"row cluster", &record.Cluster{ElapsedMs: 35, GraceSinceMs: 36, LedMs: 37, LedTerm: 38}},
		{"row cluster with revoked certificates", &record.Cluster{Revoked: 47}},
		{"row authorities", &record.Authorities{Certificates: [][]byte{[]byte("new"), []byte("old")}, KeepOld: true, LogInAgain: true, Issuer: []byte("id"), Version: sampleVersion()}},
		{"row recovery key", &record.RecoveryKey{PublicKey: []byte("public"), Name: "ABCDE"}},
		{"sealed secrets", &record.Secrets{Authority: []byte("authority"), SecretsKey: []byte("key")}},
		{"row object", &record.Object{Labels: &pb.Labels{Data: []byte("labels"), Origin: sampleVersion()}}},
		{"row prefix job", &record.PrefixJob{ByKey: "key", Copy: &pb.PrefixCopy{
			ToBucket: "bucket", ToPrefix: "b/", Moves: true, Skipped: 4, Failed: 5, Failures: []*pb.CopyFailure{{Name: "a/1", Kind: 2}}, Pending: 7, Waits: true,
		}}},
		{"row pending copy", &record.PendingCopy{Version: sampleVersion(), Same: 2, Upload: idOf("upload"), Ready: 4}},
		{"row trashed", &record.Trashed{DueElapsedMs: 6}},
		{"row result", &record.Result{Asked: 4}},
		{"row result of emptytrash", &record.Result{Body: &record.Result_EmptyTrash{EmptyTrash: &record.EmptyTrashResult{Next: "name", NextVersion: sampleVersion()}}}},
		{"row join token", &record.JoinToken{Role: "meta", SecretHash: []byte("hash"), Uses: 3, Keys: [][]byte{[]byte("key")}, DueUnixMs: 5, DueElapsedMs: 6, MadeBy: []byte("certificate"), MadeWith: "key"}},
	}
}

// samplesAt returns the commands of the first release and the later ones, for a cluster at a feature level.
func samplesAt(level uint32, later ...[]*record.Command) []*record.Command {
	all := append(allSamples(), slices.Concat(later...)...)
	for i, c := range all {
		c = proto.CloneOf(c) // some samples occur twice
		all[i] = c
		switch body := c.Body.(type) {
		case *record.Command_Bootstrap:
			body.Bootstrap.Settings.FeatureLevel = level
		case *record.Command_PutSettings:
			body.PutSettings.Settings.FeatureLevel = level
		case *record.Command_PutMetaMember:
			body.PutMetaMember.Member.FeatureLevel = level
		}
		c.LedMs, c.LedTerm = uint64(100*i), 1
	}
	return all
}

// TestGoldenLevel2 is TestGolden for what came with feature level 2: the rows, and the
// digests that all commands lead to while that level is in force.
func TestGoldenLevel2(t *testing.T) {
	compareGoldenLevel(t, 2, append(sampleRowsLevel2(), sampleKeyRows()...), samplesAt(2, sampleLevel2()))
}

func compareGoldenLevel(t *testing.T, level uint32, rows []sample, commands []*record.Command) {
	var out strings.Builder
	for _, s := range rows {
		fmt.Fprintf(&out, "%s %x\n", s.name, marshal(t, s.message))
	}
	m := newMachine(t)
	for _, c := range commands {
		kind := strings.TrimPrefix(fmt.Sprintf("%T", c.Body), "*record.Command_")
		fmt.Fprintf(&out, "command %s %x\n", kind, marshal(t, &record.Entry{Commands: []*record.Command{c}}))
		result := m.applyOne(c)
		fmt.Fprintf(&out, "  answered %d at %s, digest %s\n", result.Kind, versionText(result.Version), hex.EncodeToString(digestOf(t, m.table)))
	}
	compareGolden(t, fmt.Sprint("testdata/golden/level", level), out.String())
}

// TestRepeatedRequests: what may differ when a client repeats a request does not make it
// another one, and everything that it asks for does.
func TestRepeatedRequests(t *testing.T) {
	commit := func(change func(q *pb.CommitRequest)) *record.Command {
		q := &pb.CommitRequest{
			Bucket: "bucket", Name: "name", Size: 200, Blocks: blocksOf("A", "B"), ContentType: "text/plain", Digest: []byte(strings.Repeat("d", 32)),
			UserMetadata: []*pb.Meta{{Key: "k", Value: "v"}, {Key: "l", Value: "w"}},
			Claims:       []*pb.Claim{{Node: 1, Incarnation: 1, Generation: 1, Counter: 2}},
		}
		change(q)
		return commitCommand(q)
	}
	for _, c := range []struct {
		what   string
		change func(q *pb.CommitRequest)
		same   bool
	}{
		{"nothing", func(*pb.CommitRequest) {}, true},
		{"claims", func(q *pb.CommitRequest) { q.Claims = nil }, true},
		{"stored sizes", func(q *pb.CommitRequest) { q.Blocks.StoredSizes[0]++ }, true},
		{"what the client has heard", func(q *pb.CommitRequest) { q.Call.NoneUploading = true }, true},
		{"the order of metadata", func(q *pb.CommitRequest) { slices.Reverse(q.UserMetadata) }, true},
		{"the name", func(q *pb.CommitRequest) { q.Name = "other" }, false},
		{"the bucket", func(q *pb.CommitRequest) { q.Bucket = "other" }, false},
		{"the content", func(q *pb.CommitRequest) { q.Blocks = blocksOf("A", "C") }, false},
		{"the digest", func(q *pb.CommitRequest) { q.Digest[0]++ }, false},
		{"the labels", func(q *pb.CommitRequest) { q.Labels = &pb.Labels{Data: []byte("x")} }, false},
		{"the metadata", func(q *pb.CommitRequest) { q.UserMetadata[1].Value = "x" }, false},
		{"the content type", func(q *pb.CommitRequest) { q.ContentType = "" }, false},
		{"the precondition", func(q *pb.CommitRequest) { q.Precondition = &pb.Precondition{Kind: pb.Precondition_IF_ABSENT} }, false},
		{"bytes for blocks", func(q *pb.CommitRequest) { q.Blocks, q.Claims, q.Inline, q.Size = nil, nil, []byte("x"), 1 }, false},
	} {
		m := newMachine(t)
		m.bootstrapAt(2, 3)
		m.mustApply(openSessionCommand("s"))
		first := m.applyOne(commit(func(q *pb.CommitRequest) { q.Call = m.sessionCall("s", 1, 1) }))
		again := m.applyOne(commit(func(q *pb.CommitRequest) { q.Call = m.sessionCall("s", 1, 1); c.change(q) }))
		if same := again.Kind == first.Kind && again.Version.Counter == first.Version.Counter; same != c.same {
			t.Errorf("another %s: first %v, then %v", c.what, first, again)
		}
	}
}
