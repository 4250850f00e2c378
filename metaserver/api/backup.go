package api

import (
	"context"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// checkOwnBucket refuses client requests for the bucket that holds the metadata backups. Only a metaserver or an
// operator can write a backup to it, and nothing can be read. Garbage collection waits for these backups, so a client
// that could corrupt them could fill the cluster.
func checkOwnBucket(ctx context.Context, req any) error {
	named := false
	switch q := req.(type) {
	case *pb.CommitRequest:
		named = q.GetBucket() == protocol.BackupBucket && (q.GetContentType() != protocol.TypeBackup || !isOperator(ctx)) ||
			q.GetRemoves().GetBucket() == protocol.BackupBucket
	case *pb.UploadCopyRequest: // a backup has the names, digests and small objects of all buckets
		named = slices.ContainsFunc(q.GetSources(), func(s *pb.CopySource) bool { return s.GetBucket() == protocol.BackupBucket })
	case *pb.CopyPrefixRequest:
		named = q.GetBucket() == protocol.BackupBucket || q.GetToBucket() == protocol.BackupBucket
	case *pb.CopyPastRequest:
		named = q.GetBucket() == protocol.BackupBucket || q.GetToBucket() == protocol.BackupBucket
	case *pb.UploadCreateRequest:
		named = q.GetBucket() == protocol.BackupBucket && !isOperator(ctx)
	case *pb.PrepareRequest, *pb.BucketGetRequest:
		// These requests are needed to store a backup.
	case interface{ GetBucket() string }:
		named = q.GetBucket() == protocol.BackupBucket
	}
	if named {
		return invalidArgument("bucket %s is reserved: it holds the backups of the metadata; choose another", protocol.BackupBucket)
	}
	return nil
}

// Backup describes a backup of the metadata that the cluster stores in
// protocol.BackupBucket.
type Backup struct {
	// Slot is the zero-based number of the reusable storage slot that holds the backup.
	Slot int
	// Version is a lower bound on the metadata version that the backup contains. Zero means that there is no backup.
	Version protocol.Version
	// Made is when the backup was completed, or last found to be up to date, by a metaserver's clock.
	Made time.Time
	// Entry is the version of the object protocol.LatestBackup.
	Entry protocol.Version
	// Baseline fingerprints the metadata just before the backup, so that the next backup can be skipped if nothing has
	// changed. It is zero if the next backup must not be skipped.
	Baseline state.Baseline
	// RecoveryKey is the name of the recovery key that decrypts the secrets in the backup; empty if it has none.
	RecoveryKey string
	// Unusable says why the backup cannot bring back the cluster as it is now; empty if it can.
	Unusable string
	// PlainBytes and StoredBytes are the size of the blocks of all backups when this one was made, one copy each. They
	// are 0 if an earlier release made it.
	PlainBytes, StoredBytes uint64
	// ReadBackPosition and ReadBackDue say how far the blocks of the backups were read back. They are zero if an earlier
	// release made the backup.
	ReadBackPosition uint64
	ReadBackDue      time.Time

	// These fields are empty in backups made by earlier releases. setup, authority and revocations come from BackupSetup.
	// disks lists some of the disks that store the backup's manifest, and missed lists some of the nodes that were
	// unreachable. Both lists are space-separated.
	setup, authority, revocations, disks, missed string
}

// The keys of the user metadata of protocol.LatestBackup.
const (
	recoveryKeyMetadata     = "recovery-key"
	baselineVersionMetadata = "baseline-version"
	baselineDigestMetadata  = "baseline-digest"
	setupMetadata           = "setup"
	authorityMetadata       = "authority"
	revocationsMetadata     = "revocations"
	disksMetadata           = "disks"
	missedMetadata          = "missed-nodes"
	plainBytesMetadata      = "plain-bytes"
	storedBytesMetadata     = "stored-bytes"
	readBackMetadata        = "read-back"
	readBackDueMetadata     = "read-back-due"
)

// UserMetadata returns the user metadata of the object protocol.LatestBackup that describes b.
func (b Backup) UserMetadata() map[string]string {
	return map[string]string{
		recoveryKeyMetadata: b.RecoveryKey, baselineVersionMetadata: b.Baseline.Version.String(), baselineDigestMetadata: b.Baseline.Digest.String(),
		setupMetadata: b.setup, authorityMetadata: b.authority, disksMetadata: b.disks, missedMetadata: b.missed, revocationsMetadata: b.revocations,
		plainBytesMetadata: strconv.FormatUint(b.PlainBytes, 10), storedBytesMetadata: strconv.FormatUint(b.StoredBytes, 10),
		readBackMetadata: strconv.FormatUint(b.ReadBackPosition, 10), readBackDueMetadata: b.ReadBackDue.UTC().Format(time.RFC3339Nano),
	}
}

// LastBackup returns the newest complete backup.
func LastBackup(r state.Reader) (Backup, error) {
	ans, err := state.LookupObject(r, &pb.LookupRequest{Bucket: protocol.BackupBucket, Name: protocol.LatestBackup})
	if protocol.KindOf(err) == protocol.NotFound {
		return Backup{}, nil
	}
	if err != nil {
		return Backup{}, err
	}
	b := Backup{Made: time.UnixMilli(ans.GetObject().GetModifiedUnixMs()), Entry: state.VersionFromPB(ans.GetObject().GetVersion())}
	for _, m := range ans.GetObject().GetUserMetadata() {
		// Ignore parse errors in the baseline: it serves only to skip a backup of unchanged metadata, so the worst
		// result is one extra backup.
		switch m.GetKey() {
		case recoveryKeyMetadata:
			b.RecoveryKey = m.GetValue()
		case setupMetadata:
			b.setup = m.GetValue()
		case authorityMetadata:
			b.authority = m.GetValue()
		case revocationsMetadata:
			b.revocations = m.GetValue()
		case disksMetadata:
			b.disks = m.GetValue()
		case missedMetadata:
			b.missed = m.GetValue()
		case plainBytesMetadata:
			b.PlainBytes, _ = strconv.ParseUint(m.GetValue(), 10, 64)
		case storedBytesMetadata:
			b.StoredBytes, _ = strconv.ParseUint(m.GetValue(), 10, 64)
		case readBackMetadata:
			b.ReadBackPosition, _ = strconv.ParseUint(m.GetValue(), 10, 64)
		case readBackDueMetadata:
			b.ReadBackDue, _ = time.Parse(time.RFC3339Nano, m.GetValue())
		case baselineVersionMetadata:
			b.Baseline.Version, _ = protocol.ParseVersion(m.GetValue())
		case baselineDigestMetadata:
			b.Baseline.Digest, _ = protocol.ParseHash(m.GetValue())
		}
	}
	if b.Slot, b.Version, err = protocol.ParseLatestBackup(ans.GetInline()); err != nil {
		return b, err
	}
	now, err := ReadBackupSetup(r, nil)
	if err == nil {
		b.Unusable = now.whyUnusable(b)
	}
	return b, err
}

// workBackup asks the leader for a backup. That may take longer than a request, so the client asks
// again until the backup is complete or has failed. A new leader goes on with it.
func (a *API) workBackup(ctx context.Context, q *pb.WorkBackupRequest) (*pb.WorkBackupAnswer, error) {
	ans, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, findAskedBackup)
	if err == nil && ans.Backup == nil {
		ans.Failure, err = a.cfg.Work.AskForBackup(state.VersionFromPB(ans.Asked), q.GetAsked() != nil)
	}
	return ans, err
}

func findAskedBackup(r state.Reader, q *pb.WorkBackupRequest) (*pb.WorkBackupAnswer, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return nil, err
	}
	present, asked := state.PresentVersion(cluster), state.VersionFromPB(q.GetAsked())
	if q.GetAsked() == nil {
		asked = present
	}
	if present.Less(asked) {
		return nil, invalidArgument("the metadata is at version %s, so no backup can have version %s", present, asked)
	}
	ans := &pb.WorkBackupAnswer{Asked: state.VersionToPB(asked)}
	last, err := LastBackup(r)
	if !last.Version.IsZero() && !last.Version.Less(asked) {
		ans.Backup = state.VersionToPB(last.Version)
	}
	return ans, err
}

// backupKeys are the names of the recovery keys of the cluster and of its newest backup; empty if there is none.
// unusable is as in Backup.
type backupKeys struct{ present, newest, unusable string }

func readBackupKeys(r state.Reader, _ struct{}) (k backupKeys, err error) {
	row, err := state.RecoveryKey(r)
	if err != nil {
		return k, err
	}
	last, err := LastBackup(r)
	return backupKeys{row.GetName(), last.RecoveryKey, last.Unusable}, err
}

func (a *API) countLostBackupBlocks(r state.Reader, _ struct{}) (uint64, error) {
	if a.cfg.CountLostBackupBlocks == nil {
		return 0, nil
	}
	all, _, err := a.cfg.CountLostBackupBlocks(r)
	return all, err
}

// countUnreachableBackupBlocks returns how many of the unreachable blocks in s only backups refer to.
func countUnreachableBackupBlocks(r state.Reader, s *pb.ClusterStatus) (count uint64, err error) {
	if s.GetAtRiskAtMost() || s.GetUnreadableBlocks() <= s.GetLostBlocks() {
		return 0, nil
	}
	var outage state.Outage
	for _, n := range s.GetNodes() {
		outage.Note(n.GetNode(), n.GetReachable(), n.GetBadDisks() > 0)
	}
	found, err := state.FindBackupBlocks(r, outage, state.Unreachable)
	for _, isExclusive := range found {
		if isExclusive {
			count++
		}
	}
	return count, err
}

// omitBackups takes the lost blocks that only backups refer to out of a list of damaged blocks.
func (a *API) omitBackups(r state.Reader, page *pb.DamagedAnswer) (*pb.DamagedAnswer, error) {
	if lost, err := a.countLostBackupBlocks(r, struct{}{}); err != nil || lost == 0 {
		return page, err
	}
	isOnlyInBackups, err := state.FindLostBackupBlocks(r)
	page.Blocks = slices.DeleteFunc(page.Blocks, func(b *pb.DamagedBlock) bool { return isOnlyInBackups[protocol.Hash(b.GetHash())] })
	return page, err
}

// addLastBackup adds the time and version of the last backup to s, if there is one that can be restored. It reports the
// size of the backups apart from that of the objects.
func addLastBackup(r state.Reader, s *pb.ClusterStatus) error {
	b, err := LastBackup(r)
	if err != nil {
		return err
	}
	if !b.Version.IsZero() && b.Unusable == "" {
		s.LastBackupUnixMs = b.Made.UnixMilli()
		s.LastBackupVersion = pbversion.To(b.Version)
	}
	s.BackupPlainBytes, s.BackupStoredBytes = b.PlainBytes, b.StoredBytes
	s.Counters, err = CountersWithoutBackups(r, b)
	return err
}

// CountersWithoutBackups returns the cluster's counters without the objects in protocol.BackupBucket. Their blocks still
// count. last is the newest backup.
func CountersWithoutBackups(r state.Reader, last Backup) (*pb.Counters, error) {
	row, err := state.ClusterRow(r)
	if err != nil || !row.GetUsageCounted() || row.GetCounters() == nil {
		return row.GetCounters(), err
	}
	usage, err := state.BucketUsage(r, &pb.UsageRequest{Bucket: protocol.BackupBucket})
	if err != nil {
		return nil, err
	}
	own := usage.GetBuckets()[0].GetCurrent()
	n := proto.CloneOf(row.GetCounters()) // Other readers share the cluster's row.
	n.Objects -= own.GetObjects()
	n.LogicalBytes -= own.GetBytes()
	if !last.Version.IsZero() {
		n.InlineBytes -= uint64(len(protocol.FormatLatestBackup(last.Slot, last.Version)))
	}
	return n, nil
}
