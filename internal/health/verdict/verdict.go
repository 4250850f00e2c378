// Package verdict decides what a cluster can give up, and at what cost. The start of a server, `--lost`,
// `ashlar disk forget`, `ashlar node remove --machine`, `--recover-from-survivor`, `ashlar rebuild` and `ashlar doctor`
// all ask [Judge]. `ashlar status` predicts a loss of metadata with the same rule, [KeepsAllEntries].
//
// A caller collects [Facts], names what is lost in a [Request], and carries out the [Verdict]. Some facts are costly,
// such as the count of damaged objects. A caller may ask without them, read them from the metaserver in Verdict.Source,
// and ask again.
//
// The package is pure. The metaserver that begins a new Raft group asks once more, with what the other servers tell
// it at that moment (ToRecover).
//
// Invariants, by name:
//   - No loss without consent: a verdict that changes anything has no risk, unless the request accepts the loss.
//   - Unknown is not safe: without consent, a fact that is unknown permits no more than any of its values. With consent,
//     it permits no more than its best one.
//   - Only what is named: a new Raft group begins only if the quorum is lost with the voters that were given up.
//   - No group from a damaged table: such a table may lack rows, and a leader on it would delete their blocks.
package verdict

// Request is what a caller wants to do.
type Request struct {
	Purpose Purpose
	// Disks are ids in Facts.Disks, and Machines the names of other machines. They will not return.
	Disks, Machines []string
	// AcceptLoss is the operator's consent to all risks of the verdict.
	AcceptLoss bool
	// ReplaceRunning lets a start give up servers that respond, and replace a Raft group that has a leader.
	ReplaceRunning bool
}

// Purpose is the occasion of a request.
type Purpose int

const (
	// ToGiveUp gives up disks or machines at once, while the server runs.
	ToGiveUp Purpose = iota
	// ToStart starts a server without its missing disks. What the request names is removed when there is a leader.
	ToStart
	// ToRepair rebuilds metadata before a start, without an operator. It ignores AcceptLoss.
	ToRepair
	// ToRebuild rebuilds the metadata of a stopped server, for an operator.
	ToRebuild
	// ToRecover begins a new Raft group from the only disk in Facts, without all other members. Facts.HasLeader then also
	// means that the old group can elect a leader, or runs elsewhere.
	ToRecover
)

// Verdict is the answer to a request.
type Verdict struct {
	Action Action
	// Reason is set for Refuse and Wait.
	Reason Reason
	// Risks are what the request may lose. With NeedsConsent, the same request is accepted with AcceptLoss.
	Risks Risks
	// Source is the disk with the best metaserver that is left, from which a new group would begin; "" if there is none.
	Source string
	// NeedsNewGroup means that the quorum is lost with what the request names. It is also set in a refusal.
	NeedsNewGroup bool
	// Gap is the first reason why changes may be missing, or 0. It is set only for ToRecover.
	Gap Gap
}

// Action is what the caller does next.
type Action int

const (
	// Refuse changes nothing.
	Refuse Action = iota
	// GoOn means that nothing is given up or rebuilt.
	GoOn
	// ServeReads starts one of two voters, which serves reads until the other one returns.
	ServeReads
	// Wait means that the obstacle may end by itself. A start runs meanwhile, and a command is tried again later.
	Wait
	// Remove takes what the request names out of the cluster, through its leader.
	Remove
	// BeginGroup begins a new Raft group from Verdict.Source, and then continues as Remove.
	BeginGroup
	// DraftRebuild builds new metadata beside the old. The caller then asks again, with Facts.Draft.
	DraftRebuild
	// Rebuild replaces the metadata with the draft.
	Rebuild
)

// Reason says why a request is not carried out.
type Reason int

const (
	// NeedsConsent means that the request has risks, and does not accept them.
	NeedsConsent Reason = iota + 1
	// Responds means that the request would replace servers that run.
	Responds
	// Uncounted means that Facts.Cost or Facts.Backup is needed.
	Uncounted
	// Unconfirmed means that some objects would depend on copies which an inventory has yet to confirm.
	Unconfirmed
	// QuorumIsPossible means that there is no leader, although a majority of the voters is not given up.
	QuorumIsPossible
	// AwaitsDisk means that the quorum depends on a failed disk which the request does not name.
	AwaitsDisk
	// NoSource means that no disk that is left has a usable metaserver.
	NoSource
	// SourceIsDamaged means that a new group is needed, and only damaged tables are left.
	SourceIsDamaged
	// BackupIsNewer means that a backup has more than the source, and must be restored instead.
	BackupIsNewer
	// MetadataIsMissing means that the disks which may have the metadata must be mounted first.
	MetadataIsMissing
	// SecondCluster means that a missing disk may have founded a cluster already.
	SecondCluster
	// OtherIsAhead means that the new group must begin from another voter.
	OtherIsAhead
)

// Risks is a set of things that may be lost.
type Risks uint

const (
	// DamagesObjects means that some objects lose a block.
	DamagesObjects Risks = 1 << iota
	// MayDamageObjects means that some objects need a node that does not respond, or that nobody has counted them.
	MayDamageObjects
	// MayLoseChanges means that acknowledged changes may be missing from the metadata that is kept.
	MayLoseChanges
	// MayBeOlderCopy means that the witness or a blockserver has seen more than the metadata that is kept, or that its
	// version or the end of its log is unknown.
	MayBeOlderCopy
	// SkipsBackup means that a newer backup exists, but cannot be read.
	SkipsBackup
	// LosesAllMetadata means that no other metaserver is known.
	LosesAllMetadata
	// LosesCA means that the rebuilt metadata gets a new certificate authority.
	LosesCA
)

// Has reports whether r has any of these risks.
func (r Risks) Has(these Risks) bool { return r&these != 0 }

// Judge answers a request.
func Judge(f Facts, q Request) Verdict {
	switch q.Purpose {
	case ToRepair:
		return judgeRepair(f, q)
	case ToRebuild:
		return judgeRebuild(f, q)
	case ToRecover:
		return judgeRecovery(f, q)
	}
	return judgeLoss(f, q)
}

func (v Verdict) refuse(why Reason) Verdict {
	v.Action, v.Reason = Refuse, why
	return v
}

func (v Verdict) wait(why Reason) Verdict {
	v.Action, v.Reason = Wait, why
	return v
}

// permit returns the action, unless v has risks that are not accepted.
func (v Verdict) permit(action Action, acceptsLoss bool) Verdict {
	if v.Risks != 0 && !acceptsLoss {
		return v.refuse(NeedsConsent)
	}
	v.Action = action
	return v
}
