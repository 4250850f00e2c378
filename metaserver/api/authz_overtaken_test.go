package api

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// overtakenLog is the real state machine. Between the decision about a request and its command, it applies another command.
type overtakenLog struct {
	mu        sync.Mutex
	table     *table.Memory
	machine   *state.Machine
	overtakes *record.Command
}

func (l *overtakenLog) Propose(_ context.Context, cmd *record.Command) (*record.Result, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entry := &record.Entry{Commands: []*record.Command{cmd}}
	if l.overtakes != nil {
		entry.Commands, l.overtakes = []*record.Command{l.overtakes, cmd}, nil
	}
	data, err := entry.MarshalVT()
	if err != nil {
		return nil, err
	}
	index, _ := l.machine.Applied()
	results, err := l.machine.Apply(index+1, 1, data)
	if err != nil {
		return nil, err
	}
	return results[len(results)-1], nil
}

func (l *overtakenLog) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return l.table.View(), nil
}

func (l *overtakenLog) overtakeNext(cmd *record.Command) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.overtakes = cmd
}

func (l *overtakenLog) mustApply(t *testing.T, cmd *record.Command) *record.Result {
	t.Helper()
	result, err := l.Propose(t.Context(), cmd)
	if err != nil || result.GetKind() != 0 {
		t.Fatalf("%s: %v %v", state.CommandName(cmd), result, err)
	}
	return result
}

// denyInDocs gives the bucket docs a policy that denies everything, under a condition unless that is empty.
func denyInDocs(condition string) *record.Command {
	text := `{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": ["arn:aws:s3:::docs", "arn:aws:s3:::docs/*"]` + condition + `}}`
	change := &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(text)}}}
	return &record.Command{Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{Bucket: "docs", Change: change}}}
}

// startDocs returns a log with a locked bucket docs, whose policy denies everything about secrets, and the version of its object a.
func startDocs(t *testing.T, open func(state.Table) (*state.Machine, error)) (*overtakenLog, *pb.Version) {
	t.Helper()
	l := &overtakenLog{table: table.NewMemory()}
	var err error
	if l.machine, err = open(l.table); err != nil {
		t.Fatal(err)
	}
	l.mustApply(t, &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: slices.Repeat([]byte{1}, 16), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: state.FeatureLevel},
	}}})
	l.mustApply(t, &record.Command{Body: &record.Command_CreateBucket{CreateBucket: &pb.BucketCreateRequest{
		Bucket: "docs", Change: &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED, ObjectLock: true},
	}}})
	l.mustApply(t, denyInDocs(`, "Condition": {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}`))
	return l, l.mustApply(t, &record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{Bucket: "docs", Name: "a"}}}).GetVersion()
}

// lateRequest is a request that startDocs allows. onObject is set if it is about the object a.
type lateRequest struct {
	path     string
	message  rpc.Message
	onObject bool
}

func lateRequests(a *pb.Version) map[string]lateRequest {
	id, source := slices.Repeat([]byte{2}, 16), &pb.ObjectVersion{Bucket: "docs", Name: "a", Version: a}
	byID := protocol.VersionIDOf(pbversion.From(a))
	return map[string]lateRequest{
		"put":     {protocol.PathCommit, &pb.CommitRequest{Bucket: "docs", Name: "a"}, true},
		"copy":    {protocol.PathCommit, &pb.CommitRequest{Bucket: "other", Name: "b", AttributesFrom: source}, true},
		"move":    {protocol.PathCommit, &pb.CommitRequest{Bucket: "other", Name: "b", Removes: source, Precondition: &pb.Precondition{Kind: pb.Precondition_IF_BOTH}}, true},
		"page":    {protocol.PathUploadCopy, &pb.UploadCopyRequest{Upload: id, Sources: []*pb.CopySource{{Bucket: "docs", Name: "a", Version: a, Blocks: 1}}}, true},
		"hold":    {protocol.PathHold, &pb.HoldRequest{Hold: id, Bucket: "docs", Name: "a", Version: a}, true},
		"delete":  {protocol.PathDelete, &pb.DeleteRequest{Bucket: "docs", Items: []*pb.DeleteItem{{Name: "a"}}}, true},
		"purge":   {protocol.PathVersionDelete, &pb.DeleteRequest{Bucket: "docs", Items: []*pb.DeleteItem{{Name: "a", VersionId: byID}}}, true},
		"untag":   {protocol.PathAttributes, &pb.AttributesRequest{Bucket: "docs", Name: "a", Change: &pb.AttributeChange{ReplaceTags: true}}, true},
		"lock":    {protocol.PathLock, &pb.LockRequest{Bucket: "docs", Name: "a", Change: &pb.LockChange{LegalHold: new(true)}}, true},
		"restore": {protocol.PathUndelete, &pb.UndeleteRequest{Bucket: "docs", Name: "a"}, true},
		"change":  {protocol.PathBucketUpdate, &pb.BucketUpdateRequest{Bucket: "docs", Change: &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED}}, false},
		"recall":  {protocol.PathHold, &pb.HoldRequest{Hold: id, Bucket: "docs", Name: "a", Version: a, At: a}, true},
		"keep":    {protocol.PathSnapshotCreate, &pb.SnapshotCreateRequest{Bucket: "docs", Name: "first"}, false},
		"prune":   {protocol.PathSnapshotDelete, &pb.SnapshotDeleteRequest{Bucket: "docs", Name: "first"}, false},
		"remove":  {protocol.PathBucketDelete, &pb.BucketDeleteRequest{Bucket: "docs"}, false},
	}
}

// findOvertaken lets a new Deny, and a tag that a Deny asks for, overtake each request that writes. Each must get Busy, and
// Unauthorized at its next try. It returns those that do not.
func findOvertaken(t *testing.T, open func(state.Table) (*state.Machine, error)) (wrong []string) {
	t.Helper()
	c := rpc.NewClient(rpc.ClientConfig{})
	defer c.Close()
	secret := &pb.AttributeChange{Tags: &pb.Tags{Tags: []*pb.Meta{{Key: "class", Value: "secret"}}}}
	tag := &record.Command{Body: &record.Command_SetAttributes{SetAttributes: &pb.AttributesRequest{Bucket: "docs", Name: "a", Change: secret}}}
	_, a := startDocs(t, open)
	for name, q := range lateRequests(a) {
		for by, cmd := range map[string]*record.Command{"a Deny": denyInDocs(""), "a tag": tag} {
			if cmd == tag && !q.onObject {
				continue
			}
			t.Run(name+" after "+by, func(t *testing.T) {
				l, _ := startDocs(t, open)
				l.overtakeNext(cmd)
				addr := serveLog(t, l)
				for _, want := range []protocol.Kind{protocol.Busy, protocol.Unauthorized} {
					if err := c.Call(t.Context(), addr, q.path, q.message, &pb.HoldAnswer{}); protocol.KindOf(err) != want {
						wrong = append(wrong, fmt.Sprintf("%s after %s: %v, want %s", name, by, err, want))
						return
					}
				}
			})
		}
	}
	return wrong
}

func TestNoWriteGetsPastANewDeny(t *testing.T) {
	for _, line := range findOvertaken(t, state.Open) {
		t.Error(line)
	}
}
