package findings

import (
	"time"

	"github.com/ashlar/ashlar/internal/backup/backupparts"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// firstBackupTime is how long a new leader may take to replace an unusable backup before the operator is asked to.
const firstBackupTime = time.Minute

// judgeUnusableBackup reports whether the cluster is waiting for a backup that can be found and decrypted.
func (j *judge) judgeUnusableBackup() bool {
	next := steps{j.makeBackup()}
	switch {
	case j.BackupUnusable != "":
		if j.BackupEvery > 0 && j.Led < firstBackupTime {
			next = either(steps{advice.Wait("the leader makes a new one by itself")}, next)
		}
		f := j.add(advice.BackupUnusable, "", next, "the last backup of the metadata %s", j.BackupUnusable)
		if j.BackupEvery <= 0 {
			f.Severity = pb.Finding_NOTE
		}
	case j.LostBackupBlocks > 0:
		if j.BackupEvery > 0 {
			next = either(steps{advice.Wait("the leader makes a new one by itself")}, next)
		}
		f := j.add(advice.BackupUnusable, "", next, "the backups of the metadata have lost %s", text.Count(j.LostBackupBlocks, "block"))
		if j.BackupEvery <= 0 {
			f.Severity = pb.Finding_NOTE
		}
	case j.BackupEvery > 0 && j.RecoveryKey != "" && j.Status.GetLastBackupUnixMs() == 0 && j.Status.GetCounters().GetObjects() > 0:
		j.add(advice.BackupMissing, "", next, "there is no backup of the metadata yet for the recovery key that ends in %s", j.RecoveryKey)
	default:
		return false
	}
	return true
}

// Backups need backupSpaceFactor times their size in free space, which warns well before a full one no longer fits. Below
// LargeBackups bytes, the findings about full disks come early enough.
const (
	backupSpaceFactor = 2
	LargeBackups      = 128 << 20
)

func (j *judge) judgeBackupSpace() {
	fit, size := backupparts.FindFit(j.FreeSpace, j.Status.GetRedundancy()), j.Status.GetBackupStoredBytes()
	if fit == nil || j.BackupEvery <= 0 || size < LargeBackups {
		return
	}
	if fit.GetBytes() < backupSpaceFactor*size {
		j.add(advice.BackupShortOfSpace, "", j.freeSpace(),
			"the backups of the metadata take %s, and only %s more fits on the blockservers; after the loss of a metaserver, a full backup must fit too",
			text.Size(size), text.Size(fit.GetBytes()))
	}
}

func (j *judge) makeBackup() advice.Step {
	if j.BackupEvery <= 0 {
		return advice.Read("automatic backups are off; write one to a file with `ashlar cluster backup`")
	}
	return advice.Run("make the next backup now, or see why it fails", "cluster", "backup", "--into-blocks")
}
