package verdict

import "slices"

// judgeRepair lets a start rebuild what provably loses nothing. It refuses to start a single machine whose metadata
// needs any other rebuild: outdated metadata would count its versions up until it looks current.
func judgeRepair(f Facts, q Request) Verdict {
	// A late disk or another machine may have more. Without any folder, the blockservers serve a restore. A start that
	// gives up disks must be able to refuse before anything is changed.
	hasFolder := slices.ContainsFunc(f.listRead(), func(m *Metaserver) bool { return !m.LacksFolder })
	if !f.needsRebuild() || f.mayHaveMetadataElsewhere() || !hasFolder || len(q.Disks) > 0 {
		return Verdict{Action: GoOn}
	}
	v := Verdict{Risks: f.findRebuildRisks()}
	if f.Draft == nil {
		return v.permit(DraftRebuild, false)
	}
	return v.permit(Rebuild, false)
}

func judgeRebuild(f Facts, q Request) Verdict {
	var v Verdict
	switch {
	case f.needsRebuild() && f.HasLeader:
		return v.refuse(Responds)
	case f.needsRebuild():
	case f.hasDisk(Disk.hasMissingMeta) && !slices.ContainsFunc(f.listRead(), (*Metaserver).isRecovering):
		return v.refuse(MetadataIsMissing)
	default:
		return Verdict{Action: GoOn}
	}
	v.Risks = f.findRebuildRisks()
	if f.Draft == nil {
		v.Action = DraftRebuild // the operator consents to what the draft lacks
		return v
	}
	return v.permit(Rebuild, q.AcceptLoss)
}

// needsRebuild reports whether Raft cannot continue with these folders, or would continue from outdated ones.
func (f Facts) needsRebuild() bool {
	read, voters := f.listRead(), f.ListVoters()
	isUnread := func(d Disk) bool { return d.State == Works && d.Meta != nil && !d.isRead() }
	switch {
	case f.hasDisk(isUnread), slices.ContainsFunc(read, (*Metaserver).isRecovering):
		return false
	case len(read) == 0:
		return f.Peers == 0 && f.areMetadataDisksReplaced()
	case len(voters) == 0:
		// No log tells who votes. Two other machines would have a quorum.
		return f.Peers < 2 && slices.ContainsFunc(read, (*Metaserver).isDamaged)
	}
	var damaged, outdated int
	for _, id := range voters {
		switch m := f.findRead(id); {
		case m == nil && f.mayHaveMetadataElsewhere():
		case m == nil || m.isDamaged():
			damaged++
		case f.IsOutdated(m.Version):
			outdated++
		}
	}
	lacksQuorum := len(voters)-damaged < quorumOf(voters)
	isRolledBack := outdated >= quorumOf(voters) && !f.HasOtherMachines()
	return lacksQuorum || isRolledBack
}

// areMetadataDisksReplaced reports whether metadata disks are missing, and each has an empty disk in its place.
func (f Facts) areMetadataDisksReplaced() bool {
	hasState := func(state DiskState) bool {
		return f.hasDisk(func(d Disk) bool { return d.IsMetadataOnly && d.State == state })
	}
	return hasState(Replaced) && !hasState(Failed)
}

func (f Facts) mayHaveMetadataElsewhere() bool {
	return f.HasOtherMachines() || f.hasDisk(Disk.hasMissingMeta)
}

func (f Facts) findRead(id string) *Metaserver {
	for _, m := range f.listRead() {
		if m.ID == id {
			return m
		}
	}
	return nil
}

// findRebuildRisks returns the risks of the draft. Without one, it predicts them from the folders.
func (f Facts) findRebuildRisks() (risks Risks) {
	complete := f.findCompleteLog()
	if complete == nil {
		risks |= MayLoseChanges
	}
	if f.Draft == nil {
		if !slices.ContainsFunc(f.listRead(), func(m *Metaserver) bool { return m.HasCA }) {
			risks |= LosesCA
		}
		return risks
	}
	if complete != nil && !f.Draft.reaches(complete.Position) {
		risks |= MayLoseChanges
	}
	if f.Draft.IsBehindWitness || f.Draft.Version.Less(f.Seen.Max(f.Draft.Seen)) {
		risks |= MayLoseChanges | MayBeOlderCopy
	}
	if !f.Draft.HasCA {
		risks |= LosesCA
	}
	return risks
}

func (p Position) reaches(end Position) bool { return p.Term >= end.Term && p.Index >= end.Index }

// findCompleteLog returns the metaserver with the newest log, if all committed entries are provably at or before its
// end. Otherwise it returns nil.
func (f Facts) findCompleteLog() *Metaserver {
	newest := f.FindNewest()
	if newest == nil || !newest.HasLogEnd || len(newest.Voters) == 0 {
		return nil
	}
	withEnd := 0
	for _, id := range newest.Voters {
		if m := f.findRead(id); m != nil && m.HasLogEnd && !f.IsOutdated(m.Version) {
			withEnd++
		}
	}
	meetsEveryQuorum := KeepsAllEntries(len(newest.Voters), len(newest.Voters)-withEnd, withEnd)
	hasAllLogs := withEnd == len(f.listRead()) && !f.mayHaveMetadataElsewhere()
	isGroupCertain := !newest.MayBeUndone || hasAllLogs
	if !meetsEveryQuorum || !isGroupCertain {
		return nil
	}
	return newest
}
