package verdict

import "slices"

// KeepsAllEntries reports whether the voters that are left have every committed entry. Raft commits an entry once a
// majority has it, so that holds unless the lost voters are a majority. Other voters are those that have committed nothing
// without the rest.
func KeepsAllEntries(voters, lost, left int) bool { return left > 0 && lost <= voters/2 }

// Gap is a reason why the metaserver that begins a new group may lack acknowledged changes.
type Gap int

const (
	// GroupRuns means that the old group goes on.
	GroupRuns Gap = iota + 1
	// HadNoVote means that the group did not wait for it.
	HadNoVote
	// OthersCouldCommit means that the other voters were a majority, or may have been before a change that was undone.
	OthersCouldCommit
	// MayBeDemoted means that a voter on another machine may have taken its vote, and continued alone (package suffrage).
	MayBeDemoted
	// BlockserverSawMore and WitnessSawMore mean that its folder may be an older copy, which no log can show.
	BlockserverSawMore
	WitnessSawMore
	// OtherMayBePromoted means that the other voter may have given a vote to a non-voter, and continued with that one.
	OtherMayBePromoted
)

func (g Gap) risk() Risks {
	if g == BlockserverSawMore || g == WitnessSawMore {
		return MayBeOlderCopy
	}
	return MayLoseChanges
}

// listGaps returns none if source has every committed entry. That needs a group of at most two voters.
func (f Facts) listGaps(source *Metaserver) (gaps []Gap) {
	voters := f.ListVoters()
	add := func(gap Gap, applies bool) {
		if applies {
			gaps = append(gaps, gap)
		}
	}
	add(GroupRuns, f.HasLeader)
	add(HadNoVote, !slices.Contains(voters, source.ID))
	add(OthersCouldCommit, source.MayBeUndone || !KeepsAllEntries(len(voters), len(voters)-1, 1))
	add(MayBeDemoted, f.HasVoterElsewhere)
	add(BlockserverSawMore, source.Version.Less(f.Seen))
	add(WitnessSawMore, source.IsBehindWitness)
	add(OtherMayBePromoted, f.HasUnconfirmedNonVoter)
	return gaps
}

// judgeSource adds the risks of a new group from source. It returns a reason if no consent permits that group.
func (f Facts) judgeSource(v Verdict, source *Metaserver) (Verdict, Reason) {
	for _, gap := range f.listGaps(source) {
		v.Risks |= gap.risk()
	}
	switch {
	case f.HasLeader: // a cluster that is replaced while it runs has more than any backup
	case f.Backup == nil:
		return v, Uncounted
	case !source.Version.Less(f.Backup.Version):
	case f.Backup.IsUnreadable:
		v.Risks |= SkipsBackup
	default:
		return v, BackupIsNewer
	}
	return v, 0
}

// judgeRecovery is for a metaserver that begins a new group from its own folder. It removes no node, so it has no cost.
func judgeRecovery(f Facts, q Request) Verdict {
	v, source := Verdict{NeedsNewGroup: true}, f.FindNewest()
	switch {
	case source == nil || source.State != Intact:
		return v.refuse(NoSource)
	case f.HasLeader && !q.ReplaceRunning:
		return v.refuse(Responds)
	case f.IsOtherVoterAhead && !q.ReplaceRunning:
		return v.refuse(OtherIsAhead)
	}
	if gaps := f.listGaps(source); len(gaps) > 0 {
		v.Gap = gaps[0]
	}
	v, why := f.judgeSource(v, source)
	if why != 0 {
		return v.refuse(why)
	}
	return v.permit(BeginGroup, q.AcceptLoss)
}
