package advice

// These are the findings about backups of the metadata.
var (
	BackupOff = define(Kind{
		code: "backup-off", severity: note, topic: topicBackups, page: "recover/restore.md",
		cause:  "Automatic backups are off, and the last one is more than a day old.",
		remedy: "Turn them on, or make backup files regularly.",
	})
	BackupOld = define(Kind{
		code: "backup-old", severity: warning, topic: topicBackups,
		cause:  "The automatic backup has failed for more than one interval.",
		remedy: "`ashlar cluster backup --into-blocks` makes one, or says why it fails.",
	})
	BackupMissing = define(Kind{
		code: "backup-missing", severity: warning, topic: topicBackups,
		cause:  "There is no backup yet, or none for the current recovery key.",
		remedy: "`ashlar cluster backup --into-blocks` makes one, or says why it fails.",
	})
	BackupUnusable = define(Kind{
		code: "backup-unusable", severity: warning, topic: topicBackups,
		cause:  "The last backup cannot be found or decrypted, or the backups have lost blocks. This is a note if automatic backups are off.",
		remedy: "Make a new backup with `ashlar cluster backup --into-blocks`.",
	})
	BackupHoldsGarbage = define(Kind{
		code: "backup-holds-garbage", severity: warning, topic: topicBackups,
		cause:  "Backups fail, so garbage collection cannot free the blocks that the last backup references.",
		remedy: "Remove the cause of the failure, then run `ashlar gc run`.",
	})
	BackupShortOfSpace = define(Kind{
		code: "backup-short-of-space", severity: warning, topic: topicBackups,
		cause:  "The free space of the blockservers is less than twice the size of the backups. After the loss of a metaserver, a new full backup may need that space.",
		remedy: "Add disks, or delete objects and run `ashlar gc run`.",
	})
	BackupWithoutSecrets = define(Kind{
		code: "backup-without-secrets", severity: note, topic: topicBackups,
		cause:  "The last backup is older than the first recovery key, so it lacks certificates and keys.",
		remedy: "Make a new backup.",
	})
	BackupNeedsOldKey = define(Kind{
		code: "backup-needs-old-key", severity: note, topic: topicBackups,
		cause:  "The last backup was encrypted for the previous recovery key.",
		remedy: "Keep that key until there is a new backup.",
	})
	NoRecoveryKey = define(Kind{
		code: "no-recovery-key", severity: note, topic: topicBackups, page: "recover/restore.md",
		cause:  "Without a recovery key, backups do not have the cluster's certificates and keys.",
		remedy: "Run `ashlar cluster recovery-key`, and keep the key outside the cluster.",
	})
)
