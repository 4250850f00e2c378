package state_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These tests go up to each limit of a count. One more gets LimitExceeded and changes
// nothing.

func wantLimit(t *testing.T, m *machine, c *record.Command) {
	t.Helper()
	before := m.Version()
	if r := m.applyOne(c); r.Kind != uint32(protocol.LimitExceeded) {
		t.Fatalf("one beyond the limit: %v", r)
	}
	if m.Version() != before {
		t.Fatal("a refused command took a version")
	}
	if err := state.Check(m.table); err != nil {
		t.Fatal(err)
	}
}

func TestMaxSessions(t *testing.T) {
	tier.Need(t, tier.CI)
	m := newMachine(t)
	m.unchecked = true
	m.bootstrap(0)
	for i := range protocol.MaxSessions {
		m.mustApply(openSessionCommand(fmt.Sprint("session ", i)))
	}
	wantLimit(t, m, openSessionCommand("one more"))
	m.mustApply(openSessionCommand("session 1"))
	page, err := state.Sessions(m.table, protocol.ID{}, 100)
	if err != nil || len(page) != 100 {
		t.Fatal(err, len(page))
	}
	seen := 0
	for after := (protocol.ID{}); ; seen += len(page) {
		if page, err = state.Sessions(m.table, after, 1000); err != nil || len(page) == 0 {
			break
		}
		after = page[len(page)-1].Session
	}
	if err != nil || seen != protocol.MaxSessions {
		t.Fatal(err, seen)
	}
}

func TestMaxKeys(t *testing.T) {
	tier.Need(t, tier.CI)
	m := newMachine(t)
	m.unchecked = true
	m.bootstrapAt(state.FeatureLevel, 0)
	put := func(n int) *record.Command {
		return &record.Command{Body: &record.Command_PutKey{PutKey: &record.PutKey{Id: keyID(fmt.Sprint(n)), Grants: grantsPB("admin"), Sealed: []byte("sealed")}}}
	}
	for i := range protocol.MaxKeys {
		m.mustApply(put(i))
	}
	wantLimit(t, m, put(protocol.MaxKeys))
	m.mustApply(&record.Command{Body: &record.Command_RemoveKey{RemoveKey: &record.RemoveKey{Id: keyID("0")}}})
	m.mustApply(put(protocol.MaxKeys))
}

func TestMaxUploadsPerSession(t *testing.T) {
	m := bootstrappedMachine(t, 0)
	m.mustApply(openSessionCommand("session"))
	create := func(n uint64) *record.Command {
		return &record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{
			Call: m.sessionCall("session", n, n), Upload: idOf(fmt.Sprint("upload", n)), Bucket: "limits",
		}}}
	}
	for n := range uint64(protocol.MaxUploadsPerSession) {
		m.mustApply(create(n + 1))
	}
	wantLimit(t, m, create(protocol.MaxUploadsPerSession+1))
	m.mustApply(&record.Command{Body: &record.Command_AbortUpload{AbortUpload: &pb.UploadAbortRequest{Upload: idOf("upload1")}}})
	m.mustApply(create(protocol.MaxUploadsPerSession + 2))
	m.mustApply(&record.Command{Body: &record.Command_CloseSession{CloseSession: &record.CloseSession{Session: idOf("session")}}})
}

func TestMaxPagesPerUpload(t *testing.T) {
	tier.Need(t, tier.CI)
	m := newMachine(t)
	m.unchecked = true
	m.bootstrap(3)
	m.mustApply(openSessionCommand("session"))
	m.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: m.sessionCall("session", 1, 0), Upload: idOf("upload"), Bucket: "limits"}}})
	page := func(n uint32) *record.Command {
		return &record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{
			Upload: idOf("upload"), Page: n, Blocks: blocksOf("A"), Claims: claimsOf(1, m.Version(), 1, 2),
		}}}
	}
	for n := range uint32(protocol.MaxPagesPerUpload) {
		m.mustApply(page(n))
	}
	wantLimit(t, m, page(protocol.MaxPagesPerUpload))
}

func TestMaxNodes(t *testing.T) {
	m := newMachine(t)
	m.unchecked = true
	m.bootstrap(1)
	s := &scenario{m: m}
	cluster, err := state.ClusterRow(m.table)
	s.requireNoError(err)
	for n := uint32(2); n <= protocol.MaxNodes; n++ {
		s.writeRow(state.KeyNode(n), &record.Node{Identity: numberedID("node", n), Incarnation: 1, State: pb.NodeState_NODE_STATE_UP})
		s.requireNoError(m.table.Write([]state.Mutation{{Key: state.KeyIdentity(numberedID("node", n)), Value: state.KeyNode(n)[1:]}}))
	}
	cluster.LastNode = protocol.MaxNodes
	s.writeRow(state.KeyCluster(), cluster)
	m.Machine, err = state.Open(m.table)
	s.requireNoError(err)
	wantLimit(t, m, registerCommand(protocol.MaxNodes+1, 1))
	m.mustApply(registerCommand(1, 2))
}

func TestMaxMetaservers(t *testing.T) {
	m := bootstrappedMachine(t, 0)
	member := func(n int) *record.Command {
		return &record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: &record.MetaMember{
			Id: fmt.Sprint(n), ClientAddress: "c", RaftAddress: "r", AdminAddress: "a",
		}}}}
	}
	for n := range protocol.MaxMetaservers {
		m.mustApply(member(n))
	}
	wantLimit(t, m, member(protocol.MaxMetaservers))
}

// TestLastSequence: a session that has used the largest sequence number can be closed, and
// leaves no rows.
func TestLastSequence(t *testing.T) {
	m := bootstrappedMachine(t, 0)
	m.mustApply(openSessionCommand("session"))
	for n := uint64(math.MaxUint64 - 2); n != 0; n++ {
		m.mustApply(commitCommand(&pb.CommitRequest{Call: m.sessionCall("session", n, math.MaxUint64-2), Bucket: "bucket", Name: "name"}))
	}
	m.mustApply(&record.Command{Body: &record.Command_CloseSession{CloseSession: &record.CloseSession{Session: idOf("session")}}})
}
