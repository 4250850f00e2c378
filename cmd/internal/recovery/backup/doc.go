// Package backup stores backups of a cluster's metadata in the cluster's own blocks. It
// finds them again when only the folders of blockservers are left. [Write] makes the backup for a file instead.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// [Run] runs beside every metaserver, but only the leader makes backups. A backup is a stream like that of `ashlar
// cluster backup`, stored in objects of a reserved bucket (protocol.BackupBucket). They are treated like any other: only
// new blocks are stored, and their references keep the blocks alive.
//
// Most of the stream is Pebble's table files, which never change. Each is an object of its own, named by the file's
// random id, and is shared by all backups that have the file. So a backup reads only new table files, and those whose
// blocks have lost copies. What precedes and follows them, the head and the tail, are two objects of the backup's slot.
// An object that a new backup does not use is retired, and deleted once no slot may need it. A backup from before feature
// level 7 is one object. It can still be restored, and is replaced like any other. No backup is made during a migration.
//
// Each member has other table files. So the leader takes the snapshot on the member whose files are stored already, and
// an election stores nothing again. Only if that member stays away does the leader store its own files.
//
// A shared block that rots would spoil all backups, also the later ones. So each backup first reads back a share of the
// last one's blocks. A lost block starts a new backup, which stores its part again.
//
// Files of blocks are named by their hashes, so they do not show which blocks belong to a
// backup. Therefore the list of the backup's blocks, a protocol.Manifest, is then sent to
// every blockserver that responds. Last, an entry in the same bucket records that the
// backup is complete. The list of a large backup is an object too, the index, and the
// manifest names only the blocks of that.
//
// There are protocol.BackupSlots backups. The oldest is deleted when a new one begins.
//
// The log records when a backup begins and completes, and keeps the unreferenced blocks that the newest backup may
// refer to (reclamation.md, Backup). So a backup also begins when garbage collection waits for one.
//
// Repair re-replicates a backup's blocks but not its manifests, and the backup's secrets are tied to one CA and one
// recovery key. So a new backup also begins when the disks, the CA or the recovery key change (api.BackupSetup).
//
// If nothing has changed since the last backup, only the time of its entry is renewed. So the disks
// of an idle cluster can sleep, except for reading back once a day. But backups that are much larger than the metadata are replaced.
//
// Invariants, by name:
//
//   - The previous backup stays. Until a new backup is complete, the previous one is not changed: its objects, its
//     blocks and its manifests.
//   - A backup refers only to objects that existed after its beginning was logged. So the log keeps the blocks of the
//     newest complete backup, whatever a deposed leader deletes.
//   - No backup is completed with a block that is known to be lost.
//   - A full cluster can free space. Garbage collection proceeds without a backup only if it waits for one and there is
//     no space to store it.
//   - Clocks only decide when a backup is attempted; safety never depends on them.
package backup
