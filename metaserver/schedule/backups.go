package schedule

import (
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// BackupNeed says how urgently garbage collection or a new stripe needs a backup of the metadata (reclamation.md,
// Backup).
type BackupNeed int

const (
	// NoBackup means that no unreferenced block needs a new metadata backup before it can be deleted.
	NoBackup BackupNeed = iota
	// BackupSoon means that unreferenced blocks are past their grace period, but cannot be deleted until the next
	// metadata backup.
	BackupSoon
	// BackupNow means that a metadata backup is urgent: the garbage whose deletion waits for it is large or on a node
	// that is short of space, an operator has ended the grace period, or all deletes wait for a backup.
	BackupNow
)

// Garbage counts as large at muchBlocks blocks, or when it reaches both muchBytes and 1/muchShare of the live bytes.
const (
	muchBlocks = 100_000
	muchBytes  = 1 << 30
	muchShare  = 10
)

// needBackup requests a metadata backup. If this leader makes no backups, it instead proposes to stop protecting the
// last backup's blocks from garbage collection.
func (p *planner) needBackup(need BackupNeed) {
	if p.plan.Backup == NoBackup && !p.obs.MakesBackups {
		p.addCommand(&record.Command{Body: &record.Command_ReleaseBackup{ReleaseBackup: &record.ReleaseBackup{IfVersion: p.cluster.BackupPin.Version}}})
	}
	p.plan.Backup = max(p.plan.Backup, need)
}

// planBackupOfAll requests a metadata backup when all block deletes are waiting for one, unless an operator has paused
// deletes anyway. This is a separate check because orphaned files also wait for the backup, and are in no work queue.
func (p *planner) planBackupOfAll() error {
	if state.PinsAll(p.cluster) && !(p.isPaused(state.ClassDelete) && p.isPaused(state.ClassCondemn)) {
		p.needBackup(BackupNow)
	}
	return nil
}

// awaitBackup handles the first unreferenced block that cannot be deleted because the last metadata backup may refer to
// it. The blocks queued after it are mostly newer, so they are reported as waiting too, without reading their records.
func (p *planner) awaitBackup(w state.DueWork, b *record.Block) error {
	n := p.cluster.GetCounters()
	much := n.GetUnreferencedBlocks() >= muchBlocks || n.GetUnreferencedStoredBytes() >= max(muchBytes, n.GetLiveStoredBytes()/muchShare)
	if retried := w.DueUnixMs == 0; retried || much || p.isOnNodeShortOfSpace(b) {
		p.needBackup(BackupNow)
	} else {
		p.needBackup(BackupSoon)
	}
	later, err := state.ListDueWork(p.r, w.Class, w.Lane, max(p.elapsed(), w.DueUnixMs),
		state.Place{DueUnixMs: w.DueUnixMs, Hash: w.Hash}, p.obs.Limits.Count-1)
	p.addWaiting(w.Class, w.Lane, 1+len(later), p.backupText())
	return err
}

// backupText describes which backup garbage waits for.
func (p *planner) backupText() string {
	if !p.obs.MakesBackups {
		return "the leader to release the last backup of the metadata, because it makes no new ones"
	}
	return p.withBackupFailure("the next backup of the metadata, because the newest one may name such blocks")
}

func (p *planner) withBackupFailure(text string) string {
	if p.obs.BackupFailure != "" {
		return text + "; the last attempt failed: " + p.obs.BackupFailure
	}
	return text
}
