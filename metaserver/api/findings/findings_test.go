package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/protocol/pb"
)

const critical, warning, note = pb.Finding_CRITICAL, pb.Finding_WARNING, pb.Finding_NOTE

var now = time.Unix(1_800_000_000, 0)

func ago(d time.Duration) int64 { return now.Add(-d).UnixMilli() }

func reachableNode(n uint32) *pb.NodeInfo {
	return &pb.NodeInfo{Node: &pb.BlockNode{Node: n, Address: "x:" + string(rune('0'+n)), State: pb.NodeState_NODE_STATE_UP, Reachable: true, Answered: true}}
}

func healthyFacts() Facts {
	return Facts{
		Now: now,
		Status: &pb.ClusterStatus{
			Redundancy: 3, Quorum: 2, AnsweredBy: "a", Counters: &pb.Counters{ReferencedByCopies: []uint64{0, 0, 0, 9}}, LastBackupUnixMs: ago(time.Hour),
			Members: []*pb.MetaMember{{Id: "a", Leader: true, Voter: true}, {Id: "b", Voter: true}, {Id: "c", Voter: true}},
		},
		Nodes:  []*pb.NodeInfo{reachableNode(1), reachableNode(2), reachableNode(3)},
		Clocks: []Clock{{"a", 0}, {"b", 2 * time.Second}, {"c", -time.Second}},

		Replicas: []*pb.Replica{{Bucket: "nightly", ReportedUnixMs: ago(30 * time.Hour), Report: &pb.ReplicaReport{CurrentUnixMs: ago(30 * time.Hour)}}},

		BackupEvery: time.Hour, Led: 1000 * time.Hour, Quotas: map[string]float64{"docs": 0.89},
	}
}

// silence stops blockservers, by number.
func silence(f *Facts, nodes ...int) {
	for _, n := range nodes {
		f.Nodes[n-1].Node.Reachable = false
	}
}

// replica adds a replicated bucket whose last report has this age.
func replica(age time.Duration, r *pb.ReplicaReport) func(*Facts) {
	return func(f *Facts) {
		f.Replicas = append(f.Replicas, &pb.Replica{Bucket: "docs", ReportedUnixMs: ago(age), Report: r})
	}
}

// spread puts each blockserver on a machine of its own.
func spread(f *Facts) {
	for i, n := range f.Nodes {
		n.Node.Address = string(rune('x'+i)) + ":1"
	}
}

// label makes the metaservers those of `ashlar server`.
func label(f *Facts) {
	for _, m := range f.Status.Members {
		m.Machine = "host-" + m.Id
	}
}

// shrink leaves an `ashlar server` with so many disks, on one machine or on two.
func shrink(disks, quorum uint32, twoMachines bool) func(*Facts) {
	return func(f *Facts) {
		label(f)
		f.Status.Redundancy, f.Status.Quorum, f.Nodes, f.Status.Members = disks, quorum, f.Nodes[:disks], f.Status.Members[:disks]
		for _, m := range f.Status.Members {
			m.ClientAddress = "x:7400"
		}
		if twoMachines {
			f.Status.Members[1].ClientAddress, f.Status.Members[1].Voter, f.Nodes[1].Node.Address = "y:7400", false, "y:1"
		}
	}
}

// join makes two of the three blockservers wait for an operator.
func join(f *Facts) {
	for _, n := range f.Nodes[1:] {
		n.Node.State, n.WaitsFor = pb.NodeState_NODE_STATE_JOINING, "an operator"
	}
}

// TestList: every problem leads to a finding that says what helps. A healthy cluster has
// none.
func TestList(t *testing.T) {
	if found := List(healthyFacts()); len(found) != 0 {
		t.Errorf("a cluster that is well has %v", found)
	}
	for _, c := range []struct {
		code       string
		spoil      func(f *Facts)
		severity   pb.Finding_Severity
		what, next string
	}{
		{"not-serving", func(f *Facts) { f.Status.NotServing = "it was put back" }, critical, "it was put back", "newer backup"},
		{"no-leader", func(f *Facts) { f.Status.AnsweredBy, f.Status.Members[0].Leader = "b", false }, critical, "there is no leader", "--recover-from-survivor"},
		{"metadata-full", func(f *Facts) { f.Refused = "metaserver b: 5 of 400 MiB are left" }, critical, "new objects are refused: metaserver b: 5 of", "free space on that disk"},
		{"metaserver-full", func(f *Facts) { f.WithoutRoom = map[string]string{"b": "0 of 400 MiB are left"} }, warning, "metaserver b () has almost no space left, and may stay behind: 0 of", "catches up"},
		{"not-the-leader", func(f *Facts) { f.Status.AnsweredBy = "b" }, note, "metaserver b has responded", "--stale"},
		{"blocks-lost", func(f *Facts) { f.Status.Counters.ReferencedByCopies[0] = 2 }, critical, "2 blocks have no copy left", "ashlar scrub damaged"},
		{"blocks-unreadable", func(f *Facts) { f.Status.UnreadableBlocks = 1 }, critical, "1 block has no reachable copy", "ashlar disk list"},
		{"blocks-unreadable", func(f *Facts) { silence(f, 1, 3); f.Status.UnreadableBlocks = 1 }, critical, "cannot be read", "start blockserver 1 again; start blockserver 3 again"},
		{"blocks-at-risk", func(f *Facts) { f.Status.AtRiskBlocks, f.Status.AtRiskAtMost = 5, true }, warning, "up to 5 blocks have fewer copies than wanted; all can still be read", "automatically"},
		{"blocks-at-risk", func(f *Facts) { f.Status.AnsweredBy, f.Status.AtRiskBlocks = "b", 5 }, warning, "5 blocks have fewer copies", "wait for a leader"},
		{"blocks-at-risk", func(f *Facts) { silence(f, 2); f.Status.AtRiskBlocks = 5 }, warning, "5 blocks have fewer copies than wanted, because blockserver 2 does not respond; all", "start blockserver 2 again"},
		{"blocks-at-risk", func(f *Facts) {
			silence(f, 1, 2)
			f.Status.AtRiskBlocks, f.Status.UnreadableBlocks = 5, 1
		}, warning, "because blockservers 1, 2 do not respond", "start blockserver 1 again; start blockserver 2 again"},
		{"blocks-at-risk", func(f *Facts) { silence(f, 2); f.Status.AtRiskBlocks, f.Nodes[1].Away = 5, true }, warning, "because blockserver 2 does", "start blockserver 2 again"},
		{"blocks-at-risk", func(f *Facts) {
			silence(f, 2)
			f.Status.AtRiskBlocks, f.Nodes[1].Away, f.Nodes = 5, true, append(f.Nodes, reachableNode(4))
		}, warning, "because blockserver 2 does", "automatically"},
		{"blocks-at-risk", func(f *Facts) { f.Status.AtRiskBlocks, f.Status.AnsweredBy = 5, "b" }, warning, "5 blocks", ""},
		{"blocks-at-risk", func(f *Facts) { f.Status.AtRiskBlocks, f.Nodes[2].Node.BadDisks = 5, 1 }, warning, "missing disks on blockserver 3", "automatically"},
		{"blocks-at-risk", func(f *Facts) { f.Status.AtRiskBlocks, f.Nodes = 5, f.Nodes[:2] }, warning, "too few blockservers", "start more"},
		{"blocks-at-risk", func(f *Facts) { f.Status.AtRiskBlocks, f.Status.PausedClasses = 5, 1<<1 }, warning, "5 blocks", "ashlar resync resume"},
		{"no-spare-metaserver", func(f *Facts) { f.Status.Members[2].Silent = true }, warning, "2 of 3 respond, and the quorum is 2", "start metaserver c again"},
		{"no-spare-metaserver", func(f *Facts) { spread(f); f.Status.Members = f.Status.Members[:1] }, warning, "1 of 1 respond", "--join"},
		{"no-spare-metaserver", func(f *Facts) { f.Status.Members = f.Status.Members[:1] }, note, "1 of 1 respond", "with three machines"},
		{"no-spare-metaserver", func(f *Facts) { spread(f); label(f); f.Status.Members = f.Status.Members[:2] }, warning, "2 of 2 respond", "`ashlar server` adds voters"},
		{"no-write-quorum", func(f *Facts) { f.Nodes = f.Nodes[:1] }, critical, "a write needs 2 blockservers, and the cluster has 1", "`ashlar cluster set --copies 1 --quorum 1`"},
		{"no-write-quorum", func(f *Facts) { label(f); f.Nodes = f.Nodes[:1] }, critical, "the cluster has 1", "give `ashlar server` another disk"},
		{"no-write-quorum", func(f *Facts) { silence(f, 1, 2) }, critical, "blockservers 1, 2 do not respond", "start blockserver 1 again; start blockserver 2 again"},
		{"no-write-quorum", func(f *Facts) { f.Nodes[0].Full, f.Nodes[2].Full = true, true }, critical, "no free space on blockservers 1, 3", "ashlar gc run"},
		{"no-write-quorum", func(f *Facts) { silence(f, 3); f.Nodes[2].Node.Zone, f.Status.QuorumZones = "b", 2 }, critical, "2 blockservers in 2 zones, and blockserver 3 does not", "start"},
		{"no-leader", func(f *Facts) { label(f); f.Status.Members[0].Leader = false }, critical, "there is no leader", "`ashlar doctor` on each machine"},
		{"metaserver-silent", func(f *Facts) { label(f); f.Status.Members[2].Silent = true }, warning, "metaserver c", "`ashlar server` runs on host-c"},
		{"blockserver-silent", func(f *Facts) { label(f); silence(f, 2); f.Nodes[1].Node.Zone = "nas" }, warning, "blockserver 2", "`ashlar server` runs on nas"},
		{"backup-short-of-space", func(f *Facts) {
			f.Status.BackupStoredBytes = 3 << 30
			f.FreeSpace = &pb.FreeSpace{Fits: []*pb.Fit{
				{Redundancy: 0x0402, Bytes: 10 << 30, Node: 1}, {Redundancy: f.Status.Redundancy, Bytes: 5 << 30, Node: 1},
			}}
		}, warning, "take 3.0 GiB, and only 5.0 GiB more fits", "ashlar gc run"},
		{"backup-holds-garbage", func(f *Facts) {
			f.BackupFailure, f.Status.Counters.UnreferencedBlocks = "it is full", 7
		}, warning, "(7 blocks unreferenced), and the last attempt failed: it is full", "ashlar gc run"},
		{"metaserver-silent", func(f *Facts) {
			f.Status.Members[2].Silent, f.Status.Members[2].SilentSinceUnixMs = true, ago(5*time.Minute)
		}, warning, "metaserver c () has not responded for 5 minutes", "ashlar member remove c"},
		{"metaserver-silent", func(f *Facts) {
			f.Status.Members[2].Silent, f.WithoutRoom = true, map[string]string{"c": "0 of 400 MiB are left"}
		}, warning, "metaserver c () does not respond", "then it catches up; start metaserver c again"},
		{"metaserver-silent", func(f *Facts) {
			f.Status.AnsweredBy, f.Status.Members[0].Leader, f.Status.Members[0].Silent, f.Status.Members[2].Silent = "b", false, true, true
		}, warning, "metaserver a () does not respond", "start metaserver a again"},
		{"blockserver-silent", func(f *Facts) {
			silence(f, 2)
			f.Nodes[1].Node.SilentSinceUnixMs = ago(3 * time.Hour)
		}, warning, "blockserver 2 (x:2) has not responded for 3 hours", "while 3 blockservers respond"},
		{"blockserver-silent", func(f *Facts) { silence(f, 2); f.Nodes = append(f.Nodes, reachableNode(4)) }, warning, "blockserver 2 (x:2) does not respond", "re-replicated"},
		{"blockserver-silent", func(f *Facts) { silence(f, 2); f.Nodes[1].Away = true }, warning, "does not respond", "start a new one"},
		{"blockserver-silent", func(f *Facts) {
			silence(f, 2)
			f.Nodes[1].Away, f.Nodes = true, append(f.Nodes, reachableNode(4))
		}, warning, "re-replicated", "ashlar node remove 2"},
		{"blockserver-silent", func(f *Facts) {
			silence(f, 2)
			f.Nodes[1].Node.WhySilent = "the certificate 12 was revoked; start it with a new --token"
		}, warning, "blockserver 2 (x:2) does not respond: the certificate 12 was revoked", "start it with a new --token"},
		{"blockserver-silent", func(f *Facts) { silence(f, 2); f.Nodes[1].Node.WhySilent = "it is odd" }, warning, "it is odd", "its log says more"},
		{"blocks-unreadable", func(f *Facts) {
			silence(f, 1, 3)
			f.Status.UnreadableBlocks, f.Nodes[2].Node.WhySilent = 1, "the certificate 12 was revoked; start it with a new --token"
		}, critical, "cannot be read", "start blockserver 1 again; blockserver 3: the certificate 12 was revoked; start it with a new --token"},
		{"metaserver-silent", func(f *Facts) {
			f.Status.Members[2].Silent, f.Status.Members[2].WhySilent = true, `"c" belongs to another cluster`
		}, warning, `metaserver c () does not respond: "c" belongs`, "its log says more"},
		{"join-refused", func(f *Facts) {
			f.RefusedJoins = []RefusedJoin{{Server: "blockserver at x", Why: "there is no such join token; make one", At: now.Add(-time.Minute)}}
		}, note, "a blockserver at x was refused 1 minute ago: there is no such join token", "make one"},
		{"disks-shared", func(f *Facts) { f.Nodes[0].Node.SharedDisks = 2 }, note, "blockserver 1 (x:1) has several data folders on one file system", "--data /srv/a=2TB"},
		{"disk-failed", func(f *Facts) { f.Nodes[0].Node.BadDisks = 1 }, warning, "without 1 disk", "ashlar disk list"},
		{"disk-slow", func(f *Facts) { f.Nodes[0].Node.Slow, f.Nodes[0].Node.WhySlow = true, "/d1 takes 1s" }, warning, "slow disk: /d1 takes 1s", "SMART"},
		{"disks-slow", func(f *Facts) { f.Nodes[0].Node.WhySlow = "/d1 takes 1s" }, note, "too few other nodes", "what else uses"},
		{"disk-full", func(f *Facts) { f.Nodes[0].Node.FullDisks = 1 }, warning, "has 1 full disk; new blocks", "ashlar disk list"},
		{"blockserver-full", func(f *Facts) { f.Nodes[0].Node.Full = true }, warning, "blockserver 1 (x:1) is full", "ashlar gc run"},
		{"too-few-blockservers", func(f *Facts) { f.Nodes = f.Nodes[:2] }, warning, "2 blockservers for 3 copies", "start more"},
		{"clock-wrong", func(f *Facts) { f.Clocks[2].Ahead = time.Hour + 2*time.Second }, warning, "the clock of c is 1h0m0s ahead of", "NTP"},
		{"clock-wrong", func(f *Facts) { f.Clocks[1].Ahead, f.Clocks[2].Ahead = time.Minute, time.Minute }, warning, "the clock of a is 1m0s behind", "NTP"},
		{"clock-wrong", func(f *Facts) { f.Clocks = []Clock{{"a", 0}, {"b", -time.Minute}} }, warning, "the clocks of a and b differ by 1m0s", "NTP"},
		{"clock-wrong", func(f *Facts) {
			f.Clocks = []Clock{{"a (big:1)", 0}, {"b (big:2)", 0}, {"c (small:1)", -time.Hour}}
		}, warning, "(small:1) is 1h0m0s behind", "if that one is right, set the clock of big"},
		{"backup-old", func(f *Facts) { f.Status.LastBackupUnixMs = ago(3 * time.Hour) }, warning, "3 hours old; there should be one every 1 hour", "--into-blocks"},
		{"backup-old", func(f *Facts) {
			f.Status.LastBackupUnixMs, f.BackupEvery = ago(73*time.Hour), 36*time.Hour
		}, warning, "3 days old", "ashlar cluster backup"},
		{"backup-missing", func(f *Facts) { f.Status.LastBackupUnixMs, f.Led = 0, 121*time.Minute }, warning, "never backed up", "see why it fails"},
		{"backup-missing", func(f *Facts) {
			f.Status.LastBackupUnixMs, f.Led, f.RecoveryKey, f.Status.Counters.Objects = 0, 0, "KEY", 1
		}, warning, "ends in KEY", "--into-blocks"},
		{"export-old", func(f *Facts) {
			day, ago := (24 * time.Hour).Milliseconds(), func(hours time.Duration) int64 { return f.Now.Add(-hours * time.Hour).UnixMilli() }
			f.Exports = []*pb.LastExport{
				{Target: "a:/once", RecordedUnixMs: ago(999)},
				{Target: "a:/recent", RecordedUnixMs: ago(47), EveryMs: day},
				{Target: "a:/late", RecordedUnixMs: ago(49), EveryMs: day},
			}
		}, warning, "a:/late", "export forget"},
		{"export-failed", func(f *Facts) { f.Exports = []*pb.LastExport{{Target: "a:/usb", Failure: "it is full"}} }, warning, "it is full", "by hand"},
		{"export-damaged", func(f *Facts) {
			f.Exports = []*pb.LastExport{{Target: "a:/old", DamagedFiles: 1}, {Target: "a:/usb", DamagedFiles: 2, DamagedUnixMs: f.Now.UnixMilli()}}
		}, warning, "2 damaged", "--warnings"},
		{"bucket-shrunk", func(f *Facts) {
			shrunk := &pb.ShrunkBucket{Bucket: "docs", Run: 7, ObjectsBefore: 90, NoticedUnixMs: f.Now.UnixMilli()}
			f.Exports = []*pb.LastExport{{Target: "a:/usb", Shrunk: []*pb.ShrunkBucket{shrunk}}}
		}, warning, "from 90 to 0", "--at 7"},
		{"backup-unusable", func(f *Facts) { f.Status.LastBackupUnixMs, f.BackupUnusable = 0, "is gone" }, warning, "metadata is gone", "--into-blocks"},
		{"backup-off", func(f *Facts) { f.Status.LastBackupUnixMs, f.BackupEvery = ago(72*time.Hour), 0 }, note, "3 days old, and metaserver a makes none", "--backup-every"},
		{"role-admits-strangers", func(f *Facts) { f.OpenRoles = []string{"release"} }, warning, "these roles: release", "--trust"},
		{"role-without-provider", func(f *Facts) { f.RolesWithoutProvider = []string{"release"} }, warning, "refused: release", "--trust"},
		{"mirror-without-path", func(f *Facts) { f.AdminGroupsWithoutPath = []string{"ops"} }, warning, "access: ops", "Full group path"},
		{"keys-of-former-users", func(f *Facts) { f.KeysOfFormerUsers = []string{"K"} }, warning, "secrets: K", "key revoke"},
		{"keys-not-required", func(f *Facts) { f.OptionalKeys = 2 }, warning, "has 2 keys, but metaserver a does not require one", "--require-keys"},
		{"no-passes", func(f *Facts) { f.Unguarded = []string{"x:1"} }, note, "without a block access token (pass) from 1 blockserver: x:1", "ashlar-secrets.key"},
		{"no-recovery-key", func(f *Facts) { f.MakesCertificates = true }, note, "has no recovery key", "ashlar cluster recovery-key"},
		{"backup-without-secrets", func(f *Facts) { f.RecoveryKey = "NEW" }, note, "does not have the certificates", "`ashlar cluster backup --into-blocks`"},
		{"backup-needs-old-key", func(f *Facts) { f.RecoveryKey, f.BackupKey, f.BackupEvery = "NEW", "OLD", 0 }, note, "ends in OLD", "`ashlar cluster backup"},
		{"scrub-late", func(f *Facts) {
			f.Nodes[0].Node.Scrub = &pb.Scrub{UnverifiedUnixMs: ago(20 * 24 * time.Hour), WithinSeconds: 14 * 86400}
		}, warning, "for 20 days; it should verify all within 14 days", "ashlar scrub start"},
		{"versions-expire-by-count", func(f *Facts) { f.ExpiringByCount = []string{"docs"} }, note, "a stolen key", "`ashlar lifecycle show docs`"},
		{"snapshot-schedule-stopped", func(f *Facts) { f.FullSchedules = []string{"docs"} }, warning, "1 bucket has 1000 snapshots", "`ashlar snapshot list docs`"},
		{"bucket-nearly-full", func(f *Facts) {
			f.Quotas = map[string]float64{"logs": 0.9, "docs": 0.899, "mail": 1.25}
		}, note, "2 buckets have nearly or fully used the quota, and writes that do not fit are refused: mail (125%), logs (90%)", "`ashlar du mail`"},
		{"owner-nearly-full", func(f *Facts) {
			limit := &pb.Limit{QuotaBytes: 100, QuotaBuckets: 2}
			f.OwnerQuotas = []*pb.OwnerUsage{{Owner: "web", Bytes: 95, Limit: limit}, {Owner: "mail", Bytes: 5, Buckets: 1, Limit: limit}}
		}, note, `1 owner has nearly or fully used the quota, and writes that do not fit are refused: "web" (95%)`, "`ashlar limit list`"},
		{"owner-buckets-nearly-full", func(f *Facts) {
			limit := &pb.Limit{QuotaBuckets: 10}
			f.OwnerQuotas = []*pb.OwnerUsage{{Owner: "web", Buckets: 9, Limit: limit}, {Owner: "mail", Buckets: 8, Limit: limit}}
		}, note, `1 owner has nearly or fully used the quota on buckets, and new buckets beyond it are refused: "web" (90%)`, "--quota-buckets"},
		{"feed-reader-behind", func(f *Facts) {
			lag := func(age time.Duration) *pb.FeedLag {
				return &pb.FeedLag{Events: 1, SinceUnixMs: f.Now.Add(-age).UnixMilli()}
			}
			f.HeldFeeds = []*pb.FeedInfo{
				{Bucket: "docs", Readers: []*pb.FeedReader{{Name: "a", Lag: lag(time.Hour)}, {Name: "b", Lag: &pb.FeedLag{}}}},
				{Bucket: "logs", Readers: []*pb.FeedReader{{Name: "c", Lag: &pb.FeedLag{Expired: true}}, {Name: "d", Lag: lag(25 * time.Hour)}}},
			}
		}, note, "behind: c of bucket logs (its cursor has expired), d of bucket logs (since", "`ashlar feed show logs`"},
		{"webhook-behind", func(f *Facts) {
			f.Webhooks = []*pb.WebhookInfo{{Webhook: &pb.Webhook{Name: "hook"}, Deliveries: []*pb.DeliveryInfo{
				{Bucket: "docs", Lag: &pb.FeedLag{Events: 1, SinceUnixMs: f.Now.UnixMilli()}, Gaps: 1, GapUnixMs: f.Now.Add(-25 * time.Hour).UnixMilli()},
				{Bucket: "logs", Lag: &pb.FeedLag{Events: 1, SinceUnixMs: f.Now.Add(-time.Hour).UnixMilli()}, Failure: "status 500"},
			}}}
		}, note, "webhooks: hook of bucket logs (for 1h0m0s: status 500)", "`ashlar webhook list`"},
		{"webhook-reads", func(f *Facts) {
			f.Webhooks = []*pb.WebhookInfo{{Webhook: &pb.Webhook{Name: "hook"}, Deliveries: []*pb.DeliveryInfo{{Bucket: "docs"}, {Bucket: "logs", AsksForReads: true}}}}
		}, note, "ask for them: hook of bucket logs", "--event put,delete"},
		{"webhook-gap", func(f *Facts) {
			f.Webhooks = []*pb.WebhookInfo{{Webhook: &pb.Webhook{Name: "hook"}, Deliveries: []*pb.DeliveryInfo{
				{Bucket: "docs", Gaps: 1, GapUnixMs: f.Now.UnixMilli()}, {Bucket: "logs", Lag: &pb.FeedLag{Expired: true}},
			}}}
		}, warning, "hook of bucket docs, hook of bucket logs", "list the bucket again"},
		{"feeds-full", func(f *Facts) { f.FeedBytes = 1 << 30 }, note, "use 100% of their limit", "--feed"},
		{"replica-failed", replica(0, &pb.ReplicaReport{Phase: "failed", Error: "no quota"}), warning, "docs (no quota)", "ashlar replicate status"},
		{"replica-behind", replica(time.Hour, &pb.ReplicaReport{EveryMs: 5000}), warning, "docs (no replicator has reported for 1 hour)", "promote"},
		{"replica-behind", replica(0, &pb.ReplicaReport{EveryMs: 5000, CurrentUnixMs: ago(time.Hour)}), warning, "docs (by 1 hour)", "promote"},
		{"replica-behind", replica(0, &pb.ReplicaReport{CurrentUnixMs: ago(72 * time.Hour)}), warning, "docs (by 3 days)", "promote"},
		{"replica-incomplete", replica(0, &pb.ReplicaReport{CurrentUnixMs: ago(0), Conflicts: 2, Failures: 1}), warning, "docs (3)", "ashlar replicate status"},
		{"replica-first-copy", replica(0, &pb.ReplicaReport{EveryMs: 5000}), note, "not finished: docs", "ashlar replicate status"},
		{"inventory-late", func(f *Facts) { f.Nodes[0].Node.InventoryUnixMs = ago(20 * 24 * time.Hour) }, warning, "for 20 days", "ashlar verify"},
		{"inventory-stuck", func(f *Facts) {
			f.Nodes[0].Node.InventoryUnixMs, f.Nodes[0].Node.InventoryProblem = ago(time.Hour), "timeout"
		}, warning, "timeout", "ashlar disk list"},
		{"scrub-stuck", func(f *Facts) { f.Nodes[0].Node.Scrub = &pb.Scrub{Problem: "no disk works"} }, warning, "no disk works", "ashlar disk list"},
		{"scrub-paused", func(f *Facts) { f.Nodes[0].Node.Scrub = &pb.Scrub{Paused: true} }, note, "paused", "ashlar scrub resume"},
		{"copies-bad", func(f *Facts) { f.Nodes[0].Node.Scrub = &pb.Scrub{Waiting: 2} }, warning, "2 bad copies", "automatically"},
		{"disk-slow", func(f *Facts) {
			f.Syncs = map[string]time.Duration{"a": 40 * time.Millisecond, "b": 520 * time.Millisecond}
		}, warning, "the disk of metaserver b () takes 520ms", "fast disk"},
		{"handed-over", func(f *Facts) { f.HandedOver = map[string]string{"a": "2026-01-02: its disk is slow"} }, note, "its disk is slow", ""},
		{"blockserver-joined", func(f *Facts) {
			f.Nodes = append(f.Nodes, reachableNode(4))
			f.Nodes[3].Node.State, f.Nodes[3].WaitsFor = pb.NodeState_NODE_STATE_JOINING, "an operator"
		}, note, "has joined", "--add 4"},
		{"blockserver-joined", join, note, "blockservers 2, 3 have joined", "`ashlar layout plan --add 2 --add 3`"},
		{"too-few-blockservers", join, warning, "1 blockserver for 3 copies", "`ashlar layout plan --add 2 --add 3`"},
		{"blocks-at-risk", func(f *Facts) { join(f); f.Status.AtRiskBlocks = 5 }, warning, "too few blockservers", "`ashlar layout plan --add 2 --add 3`"},
		{"blockserver-silent", func(f *Facts) { join(f); silence(f, 3) }, warning, "blockserver 3 (x:3) does not respond", "`ashlar node remove 3`"},
		{"blockserver-drained", func(f *Facts) {
			f.Nodes = append(f.Nodes, reachableNode(4))
			f.Nodes[3].Node.State = pb.NodeState_NODE_STATE_DRAINED
		}, note, "blockserver 4 (x:4) is drained", "ashlar node remove 4"},
		{"maintenance", func(f *Facts) {
			f.Nodes[0].Node.State, f.Nodes[0].Node.Reachable = pb.NodeState_NODE_STATE_MAINTENANCE, false
		}, note, "in maintenance", "--end"},
		{"adoption-unfinished", func(f *Facts) { f.Unadopted = []string{"docs", "site"} }, warning, "2 buckets: docs, site", "the leader's log"},
		{"setting-not-adopted", func(f *Facts) {
			f.SetAside = map[string][]string{"docs": {"bucket/cors"}}
		}, warning, "bucket/cors", "ashlar rm -r --force ashlar.s3/not-adopted/docs/"},
		{"folder-in-two-forms", func(f *Facts) { f.MixedNames = []slashes.Mixed{{Bucket: "docs", Folder: "/a b/"}} }, warning, "docs", "ashlar mv -r 'docs//a b/' 'docs/a b/'"},
		{"names-in-two-forms", func(f *Facts) { f.MixedNames = []slashes.Mixed{{Bucket: "docs"}} }, note, "docs", "ashlar ls docs//"},
		{"import-unfinished", func(f *Facts) { f.Importing = []string{"docs"} }, note, "1 bucket is not finished: docs", "ashlar import"},
		{"import-closed", func(f *Facts) { f.ClosedBuckets = []string{"docs"} }, note, "all but operators: docs", "ashlar import"},
		{"import-incomplete", func(f *Facts) {
			f.ImportCursors = []*pb.ImportCursor{{Bucket: "docs", Value: []byte(`{"ended":true,"problems":2,"example":"no policy"}`)}}
		}, warning, `has left something out: docs; for example "no policy"`, "--forget"},
		{"import-warned", func(f *Facts) {
			f.ImportCursors = []*pb.ImportCursor{{Bucket: "docs", Value: []byte(`{"ended":true,"warnings":1,"example":"no events"}`)}}
		}, note, "no events", "--forget"},
		{"inventory", func(f *Facts) { f.Nodes[0].Node.Suspect = true }, note, "block inventory", ""},
		{"paused", func(f *Facts) { f.Status.PausedClasses = 1 << 8 }, note, "paused: lifecycle rules", "ashlar lifecycle resume"},
		{"paused", func(f *Facts) { f.Status.PausedClasses = 1 << 3 }, note, "paused: garbage collection", "ashlar gc resume"},
		{"paused", func(f *Facts) { f.Status.PausedClasses, f.Status.Locks = 1<<3, &pb.LockStatus{Restored: true} }, note, "paused: garbage collection", "ashlar cluster last-resort"},
		{"last-resort", func(f *Facts) {
			f.Status.Locks = &pb.LockStatus{LastResortUntilUnixMs: f.Now.Add(time.Hour).UnixMilli()}
		}, warning, "break-glass mode", "--end"},
	} {
		f := healthyFacts()
		c.spoil(&f)
		var hit *pb.Finding
		for _, one := range List(f) {
			checkSteps(t, one)
			if one.Code == c.code {
				hit = one
				break
			}
		}
		if hit == nil || hit.Severity != c.severity || !strings.Contains(hit.What, c.what) || !strings.Contains(hit.Next, c.next) {
			t.Errorf("%s: found %v among %v", c.code, hit, List(f))
		}
	}
}

// TestNotWrong: a cluster that does what its settings say has no finding.
func TestNotWrong(t *testing.T) {
	for name, set := range map[string]func(f *Facts){
		"one disk":                  shrink(1, 1, false),
		"two disks":                 shrink(2, 2, false),
		"two machines":              shrink(2, 1, true),
		"a backup every three days": func(f *Facts) { f.Status.LastBackupUnixMs, f.BackupEvery = ago(143*time.Hour), 72*time.Hour },
		"a backup every minute":     func(f *Facts) { f.Status.LastBackupUnixMs, f.BackupEvery = ago(10*time.Minute), time.Minute },
		"a new cluster":             func(f *Facts) { f.Status.LastBackupUnixMs, f.Led = 0, 119*time.Minute },
		"no backups are wanted":     func(f *Facts) { f.Status.LastBackupUnixMs, f.BackupEvery = 0, 0 },
		"the key of the backup":     func(f *Facts) { f.MakesCertificates, f.RecoveryKey, f.BackupKey = true, "KEY", "KEY" },
		"no backup for the key yet": func(f *Facts) { f.RecoveryKey, f.Status.LastBackupUnixMs, f.Led = "KEY", 0, 0 },
		"a scrub in time": func(f *Facts) {
			f.Nodes[0].Node.Scrub = &pb.Scrub{UnverifiedUnixMs: ago(13 * 24 * time.Hour), WithinSeconds: 14 * 86400}
		},
	} {
		f := healthyFacts()
		set(&f)
		if found := List(f); len(found) != 0 {
			t.Errorf("%s: %v", name, found)
		}
	}
}

// TestWorstFirst: data that cannot be read stands above all that may still go wrong, and a
// cause above what follows from it.
func TestALostMachineNeedsNoVoter(t *testing.T) {
	f := healthyFacts()
	spread(&f)
	label(&f)
	silence(&f, 3)
	f.Status.Members = f.Status.Members[:2]
	f.Status.Members[0].ClientAddress, f.Status.Members[1].ClientAddress, f.Status.Members[1].Voter = "x:7400", "y:7400", false
	for _, one := range List(f) {
		if one.Code == "no-spare-metaserver" {
			t.Error(one)
		}
	}
}

func TestWorstFirst(t *testing.T) {
	f := healthyFacts()
	silence(&f, 2)
	f.Status.Members[2].Silent, f.Status.UnreadableBlocks, f.Status.AtRiskBlocks, f.Status.PausedClasses = true, 3, 9, 1<<6
	var codes []string
	for _, one := range List(f) {
		codes = append(codes, one.Code)
	}
	if got, want := strings.Join(codes, " "), "blockserver-silent blocks-unreadable blocks-at-risk metaserver-silent no-spare-metaserver paused"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
