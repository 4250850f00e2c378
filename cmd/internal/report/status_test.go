package report

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestStatusKeepsItsFieldNames(t *testing.T) {
	text, err := json.Marshal(StatusOf(&pb.ClusterStatus{
		Cluster: []byte{1, 2}, Version: &pb.Version{Generation: 1, Counter: 9}, Term: 3, Redundancy: 3, Quorum: 2,
		Counters: &pb.Counters{Objects: 4, LogicalBytes: 5, LiveStoredBytes: 6, ReferencesByRedundancy: []uint64{8, 9}},
		Members:  []*pb.MetaMember{{Id: "a", Leader: true, Voter: true}, {Id: "b", Voter: true}, {Id: "c"}},
		Nodes:    []*pb.BlockNode{{Node: 1, Address: "x:1", State: pb.NodeState_NODE_STATE_UP, Reachable: true}},
	}))
	if err != nil {
		t.Fatal(err)
	}
	const want = `{"cluster":"0102","version":"1.9","applied_index":0,"term":3,"watermark":"0.0","redundancy":3,"quorum":2,` +
		`"feature_level":0,"auto_redundancy":false,"auto_quorum":false,"quorum_zones":0,"digest":"","answered_by":"","paused":[],"at_risk_blocks":0,"unreadable_blocks":0,"at_risk_at_most":false,"last_backup_version":"","last_backup_unix_ms":0,"backup_stored_bytes":0,"copies_warning":"3 copies need 3 blockservers, and there are 1; the missing copies are made when more join","savings":{"logical_bytes":5,"deduplicated_bytes":5,"compressed_bytes":0,"stored_bytes":6},"findings":null,"counters":{"objects":4,"logical_bytes":5,"stored_bytes":6,"plain_bytes":0,` +
		`"inline_bytes":0,"live_blocks":0,"references":0,"counted_copies":0,"copies_stored_bytes":0,"unreferenced_blocks":0,` +
		`"unreferenced_stored_bytes":0,"condemned_blocks":0,"condemned_stored_bytes":0,"under_replicated_blocks":0,"sessions":0,` +
		`"uploads":0,"unreference_jobs":0,"unreference_left":0,"trash_objects":0,"trash_logical_bytes":0,"trash_inline_bytes":0,"snapshot_objects":0,"snapshot_logical_bytes":0,"noncurrent_objects":0,"noncurrent_logical_bytes":0,"delete_markers":0,"snapshot_inline_bytes":0,"noncurrent_inline_bytes":0,"prefix_jobs":0,"audit_rows":0,"audit_bytes":0,"moving_blocks":0,"moving_stored_bytes":0,"references_by_redundancy":[8,9]},"metaservers":[` +
		`{"id":"a","client_address":"","raft_address":"","admin_address":"","role":"leader","answers":true,"silent_since_unix_ms":0},` +
		`{"id":"b","client_address":"","raft_address":"","admin_address":"","role":"voter","answers":true,"silent_since_unix_ms":0},` +
		`{"id":"c","client_address":"","raft_address":"","admin_address":"","role":"joining","answers":true,"silent_since_unix_ms":0}],"blockservers":[` +
		`{"node":1,"address":"x:1","zone":"","state":"up","reachable":true,"suspect":false,"capacity_bytes":0,"used_bytes":0,"incarnation":0,` +
		`"committed_bytes":0,"free_bytes":0,"full":false,"away":false,"silent_since_unix_ms":0,"bad_disks":0}],"jobs":null}`
	if string(text) != want {
		t.Errorf("got  %s\nwant %s", text, want)
	}
}

// TestRoleStaysWhenSilent: scripts count voters by their role, which silence does not
// change; people are told that one is silent.
func TestRoleStaysWhenSilent(t *testing.T) {
	m := StatusOf(&pb.ClusterStatus{Members: []*pb.MetaMember{{Voter: true, Silent: true}}}).Metaservers[0]
	if m.Role != "voter" || m.Answers || m.StateText() != "silent" {
		t.Errorf("%+v, %s", m, m.StateText())
	}
}

// TestScrubWords: the ledger says in a sentence what an operator wants to know.
func TestScrubWords(t *testing.T) {
	now := time.Unix(2_000_000_000, 0)
	day := uint64(24 * 60 * 60)
	ago := func(days int64) int64 { return now.UnixMilli() - days*int64(day)*1000 }
	for want, nodes := range map[string][]*pb.Scrub{
		"50.5% of the first check of everything is done":         {{WithinSeconds: day, Permille: 505}, {WithinSeconds: day, Permille: 900, OldestUnixMs: ago(1)}},
		"is done, which should have taken 14 days":               {{WithinSeconds: 14 * day, UnverifiedUnixMs: ago(15)}},
		"NOT everything was verified within 7 days":              {{WithinSeconds: 90 * day, OldestUnixMs: ago(13)}, {WithinSeconds: 7 * day, OldestUnixMs: ago(8)}},
		"everything verified within 14 days; the oldest check":   {{WithinSeconds: 14 * day, OldestUnixMs: ago(13)}, nil},
		"NOT everything was verified within 14 days; the oldest": {{WithinSeconds: 14 * day, OldestUnixMs: ago(13)}, {WithinSeconds: 14 * day, OldestUnixMs: ago(15)}},
		"NOT everything can be verified: read: invalid argument": {{WithinSeconds: day, OldestUnixMs: ago(0)}, {WithinSeconds: day, OldestUnixMs: ago(0), Problem: "read: invalid argument"}},
		"; 12 bad copies found, 9 repaired, 3 not yet; paused":   {{WithinSeconds: day, OldestUnixMs: ago(0), Bad: 10, Waiting: 1}, {WithinSeconds: day, OldestUnixMs: ago(0), Bad: 2, Waiting: 2, Paused: true}},
	} {
		s := &pb.ClusterStatus{}
		for _, scrub := range nodes {
			if scrub != nil && scrub.UnverifiedUnixMs == 0 {
				scrub.UnverifiedUnixMs = cmp.Or(scrub.OldestUnixMs, ago(0))
			}
			s.Nodes = append(s.Nodes, &pb.BlockNode{State: pb.NodeState_NODE_STATE_UP, Scrub: scrub})
		}
		if got := StatusOf(s).Scrub.Summary(now); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if s := StatusOf(&pb.ClusterStatus{Nodes: []*pb.BlockNode{{}}}); s.Scrub != nil {
		t.Errorf("nodes that tell nothing make %v", s.Scrub)
	}
}
