package state

import (
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// FeatureLevel is the highest feature level that this build supports.
//
// Replicas of two builds must do the same with the same entry. So every change of what an
// entry does needs a new level: a new command, a field of a command that apply uses, a
// field of a row, a limit or a rule. The current level is a setting of the cluster. The
// leader raises it through the log when every metaserver supports the next one, and it
// never falls.
//
//	1  the first release
//	2  members that do not support the current level are refused; the trash and the grace of
//	   blocks use the time that the log has counted (core_elapsed.go); a sequence number of a
//	   session belongs to one request (session_fingerprint.go); join tokens (cert_jointoken.go);
//	   clients have keys (key_apply.go); inline content of up to protocol.MaxInlineSizeLevel2
//	   (object_commit.go); emptying the trash can belong to a session (trash_empty.go);
//	   uploads copy blocks from objects (upload_copypage.go); a commit can delete another object
//	   (object_commit.go); revoked certificates (cert_revoke.go);
//	   a new CA (cert_authority.go); protocol.MaxOwnMetadata, and labels
//	   of objects (object_commit.go); jobs that copy or move a prefix (prefix_copy.go)
//	3  names of objects can have control characters (object_names.go)
//	   a longer list of revoked certificates, which a new CA frees (cert_revoke.go)
//	   reads and puts hold blocks (object_hold.go)
//	   the row of a node names its certificate (node_register.go)
//	   the blocks that the newest backup names are kept (backup_apply.go)
//	   the row of a metaserver names its machine (cluster_members.go)
//	   a node can refute that a recovery was lossless (backup_generation.go)
//	   lifecycle rules expire objects, and can be paused (lifecycle_apply.go)
//	   keys can be imported, and a revoked key leaves a tombstone (key_import.go)
//	   buckets and keys have policies, keys have owners and more verbs, and commands name what has allowed them (access_guard.go)
//	   buckets are created, adopted and deleted (bucket_apply.go); objects have attributes (object_attributes.go)
//	   buckets have versioning, and objects the counted time of their put (version_apply.go)
//	   buckets have their usage counted (quota_usage.go), and can have a quota (quota_enforce.go)
//	   snapshots (snapshot_apply.go), and the past of buckets with a trash (snapshot_span.go, snapshot_horizon.go, snapshot_dates.go)
//	   object lock (lock_rules.go), and break-glass mode (lock_lastcopies.go)
//	   versions of other stores can be imported, with a cursor (import_commit.go)
//	   redundancy and quorum can be changed, or follow the nodes and their zones (cluster_setredundancy.go);
//	   a drop leaves copies on nodes that are up (block_drop.go)
//	   buckets can have a code, and blocks stripes (stripe_codes.go, stripe_add.go)
//	4  a member that does not support it is refused, as at every level
//	   a second site keeps the settings and keys of its source, and an import can change an owner (replication_standby.go)
//	   a bucket keeps its default encryption for S3 clients (bucket_encryption.go)
//	   a bucket can ask for content-defined chunking (bucket_cut.go)
//	   a bucket has a website, which can be served from one of its snapshots (website_switch.go)
//	   events tell copies from puts and keep metadata for webhooks (feed_write.go); a webhook has a format, and its rules their ARN
//	   a deleted bucket keeps its trash to itself (bucket_deleted.go), and comes back whole (bucket_restore.go, version_restore.go)
//	   a bucket can be forked (bucket_fork.go)
//	   a change of a bucket's trash, replication factor or erasure code can belong to a session (bucket_put.go)
//	   a change of zones that ends zone survival has to be accepted (layout_zoneloss.go)
//	   copies keep long tables of parts (object_parttable.go), keep to BlockPublicAcls, and count what they leave out (prefix_leftout.go)
//	   the rows of members say whether their folders are encrypted, and a cluster can require it (encryption_require.go)
//	   users, groups, roles, named policies and providers (identity_put.go), their keys (identity_keys.go) and sessions (identity_revoke.go)
//	   stripes are born with a commit (stripe_writetime.go), in buckets that ask for it, and new buckets can get a code (bucket_codewrites.go)
//	   a forming stripe that has lost too much is dissolved (stripe_placing.go), and conversions and yielding can be turned off (work_settings.go)
//	5  a removal can name the nodes that it relies on (node_remove.go)
//	   the early partitions of a sweep take turns (layout_sweepturns.go), and marks do not count the pieces of removed nodes (stripe_placing.go)
//	   a drop from a draining node can count substitutes for full nodes (layout_substitutes.go)
//	   the row of a suspect node says whether it has only lost disks (node_register.go)
//	   the row of a metaserver says whether its root key is on its disk (cluster_members.go)
//	   new layouts follow the capacity of zones (layout_goal.go)
//	   a cluster has a default block size (cluster_blocksize.go), and a bucket a compression setting (bucket_compression.go)
//	   a node is suspect if its disks have missed its last start (node_register.go)
//	   a change that only adds rights ends no job (access_gain.go); a fork begins with a policy (bucket_fork.go)
//	   jobs and undeletes keep to conditions on SSE-C (access_guard.go)
//	   identities and keys say who has disabled them (identity_keys.go); sign-ins leave a reserve (identity_reserve.go)
//	   tombstones of keys and identities go if nothing can bring their ids back (key_tombstones.go)
//	   the audit row of an exported secret says if it was read for an export (replication_standby.go)
//	   a write-time stripe whose parity the leader has verified is sealed by its commit (stripe_writetime.go)
//	   owners, users and keys have limits (limit_apply.go), and owners a usage and a quota (quota_ownerusage.go, quota_ownerenforce.go)
//	   with quotas, a bucket is deleted after its multipart uploads (bucket_apply.go), and a part needs its upload (quota_enforce.go)
//	6  a member that does not support it is refused, as at every level
//	   keys name their makers (key_makers.go), and the sessions and jobs of a person end with a later user (identity_person.go)
//	7  a member that does not support it is refused, as at every level
//	   the rows of metaservers have their flags that decide access, and the cluster keeps the resulting rules (access_rules.go)
//	   the content of a small object has a row of its own (object_inline.go)
//	   a partition that has run out of spares gets other target nodes (layout_fallback.go)
//	   a lost block that is found outside its target nodes is marked for rebalancing (block_draft.go)
//	8  a member that does not support it is refused, as at every level
//	   buckets record the gaps in their versions (version_gaps.go), and commands can read a time from versions (version_readpast.go)
//	   a restore replaces no null version (prefix_copy.go)
//	   audit rows name keys, the clients of gateways and the senders of jobs (audit_write.go), and leave summaries (audit_summary.go)
//	   the leader keeps a history of findings (cluster_findings.go)
//	9  a member that does not support it is refused, as at every level
//	   imported versions can keep their age for lifecycle rules (lifecycle_age.go)
//	   the row of a node names its machine, and that of a metaserver its zone (node_register.go, cluster_members.go)
//	   new layouts spread the copies in a zone over its machines (layout_table.go)
//	   the restore of a deleted bucket spares an old version that a client has made current meanwhile (version_restore.go)
//	10 a member that does not support it is refused, as at every level
//	   keys and webhooks are bound to the owners of the buckets that they name (key_bindings.go, webhook_apply.go)
//	   a grant can be for an object and its folder (key_import.go)
//	   former names of users and roles are reserved, and a provider with users keeps its issuer (identity_names.go)
//	   keys remember their former secrets (key_former.go), and can lose a secret with the source of a second site (key_apply.go)
//	   a join token ends with the key or the login that has made it (cert_jointoken.go)
//	   revoking all sessions is recorded even without an epoch (identity_revoke.go)
//	   the removal of a node revokes its certificates, and the logins of its machine (node_revoke.go)
//	   a replica counts as a bucket with access rules, because its source's Deny statements apply (access_guard.go)
//	   events name the client of a gateway (feed_write.go)
//	   a deleted bucket leaves no weak redundancy to its name (bucket_codewrites.go)
//	   versions of a name that the restore of a deleted bucket has not finished cannot be deleted by id (version_restore.go)
//	   two machines are a mirror (cluster_mirror.go), and a commit reuses no garbage that only one of them has (block_prepare.go)
//	   objects name their senders (sender_record.go), and buckets those who have removed versions (version_gaps.go)
//	   buckets remember the senders of deletes whose markers were removed (sender_record.go)
//	   an undo takes back the changes of some senders (undo_apply.go), and a restore records what it went back to (prefix_copy.go)
//	   a node that replaces another one gets its slots (layout_basis.go)
//	   the audit rows of new and changed keys list their rights (identity_keys.go)
//	   an imported noncurrent version is hidden until the next one arrives (import_provisional.go)
//	   existing objects get a higher replication factor of their bucket (stripe_convert.go, stripe_convertsearch.go)
//	11 a member that does not support it is refused, as at every level
//	   a conversion also takes copies, and weakens objects only with consent (stripe_convert.go)
//	   a block on its last copy says whether it has lost the others (block_draft.go)
//	   under a quota, a restore or an undo moves content back instead of copying it, and may exceed the quota (quota_recovery.go)
//	   a bucket is created or changed together with its trash, replication factor and erasure code (bucket_storage.go)
//	   a new owner closes a bucket to the previous one, and a name leaves its settings only to the same owner (bucket_owner.go)
//	   the copies of a bucket get its rule for slashes (bucket_slashes.go)
//	   a bucket records that its first copy is not finished (bucket_firstcopy.go)
//	   a bucket is deleted only after its events are delivered (webhook_rules.go)
//	   a key without a user can be inactive, which also stops its jobs and join tokens (identity_keys.go)
//	   the limit of a user is deleted with the user (limit_apply.go), and reserved names can be copied (identity_names.go)
//	   objects keep their old tags and ACLs (object_attributehistory.go), which an undo takes back (undo_attributes.go)
//	   a restore or an undo also visits noncurrent versions (snapshot_noncurrent.go)
//	   a moved object names its source (undo_moves.go), and turning the trash off only pauses its horizon (snapshot_horizon.go)
const FeatureLevel = 11

// Level returns the current feature level; 0 before Bootstrap.
func (m *Machine) Level() uint32 { return m.cluster.Settings.GetFeatureLevel() }

// level returns the current feature level. A command that changed with level 11 has this
// form:
//
//	if a.level() >= 11 { ... }
//
// Below the new feature level, a command must behave exactly as in older builds. decodeCommands hides newer message
// fields at lower levels, so such a field needs no level check. A new field of Command itself, a new enum value and a
// new rule do need one.
func (a *applier) level() uint32 { return a.cluster.Settings.GetFeatureLevel() }

// guardKnownLevel refuses a state whose feature level this build does not support, because
// it would apply the log wrongly.
func guardKnownLevel(c *record.Cluster) error {
	if level := c.Settings.GetFeatureLevel(); level > FeatureLevel {
		return protocol.Errorf(protocol.Unsupported,
			"the metadata is at feature level %d and this build knows only level %d: start the release that wrote it, or a newer one", level, FeatureLevel)
	}
	return nil
}

// guardLevel refuses a command that needs a higher feature level than the current one.
func (a *applier) guardLevel(needed uint32) error {
	return featurelevel.Check("this", needed, a.level())
}

// maxUncountedTrash is the most objects that a cluster may have to enter feature level 4 before its initial usage scan
// has finished. Until the scan finishes, deleting a bucket at that level reads its whole trash in one log entry
// (countTrashed), and every object might be in that trash.
const maxUncountedTrash = 10_000

// PlanLevelRaise returns the command that raises the feature level to the highest one that this build and all members
// support, or nil if the level is that high already. members are the ids of the Raft group's members.
func PlanLevelRaise(r Reader, members []string) (raise *record.Command, err error) {
	cluster, err := ClusterRow(r)
	if err != nil || cluster.Settings == nil || cluster.Settings.FeatureLevel >= FeatureLevel {
		return nil, err
	}
	rows, err := MetaMembers(r)
	if err != nil {
		return nil, err
	}
	level := uint32(FeatureLevel)
	announced := make(map[string]bool, len(rows))
	for _, m := range rows {
		announced[m.Id] = true
		level = min(level, m.FeatureLevel)
	}
	if n := cluster.Counters; !cluster.UsageCounted && n.GetTrashObjects()+n.GetObjects()+n.GetNoncurrentObjects() > maxUncountedTrash {
		level = min(level, 3)
	}
	if level <= max(cluster.Settings.FeatureLevel, 1) {
		return nil, nil
	}
	for _, id := range members {
		if !announced[id] {
			return nil, nil
		}
	}
	settings := knownSettingsFields(cluster.Settings)
	settings.FeatureLevel = level
	return &record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{
		Settings: settings, IfVersion: cluster.SettingsVersion,
	}}}, nil
}
