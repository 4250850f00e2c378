package verdict

import "slices"

// loss is a request to start, or to give up disks and machines, with its facts.
type loss struct {
	Facts
	Request
}

func judgeLoss(f Facts, q Request) Verdict {
	l := loss{f, q}
	source := l.chooseSource()
	v := Verdict{Source: source.ID}
	switch {
	case l.IsNamedAlive && !l.ReplaceRunning:
		return v.refuse(Responds)
	case l.Purpose == ToStart && !l.hasMetadata():
		return l.judgeStartWithoutMetadata(v)
	case l.HasLeader && !l.ReplaceRunning:
		return l.judgeRemoval(v)
	case l.needsNewGroup():
		return l.judgeNewGroup(v, source.Meta)
	case l.Purpose == ToStart:
		return l.judgeStart(v, source.Meta)
	case source.Meta == nil:
		return v.refuse(NoSource)
	}
	return v.wait(QuorumIsPossible)
}

func (l loss) isNamed(d Disk) bool { return slices.Contains(l.Request.Disks, d.ID) }

// namesAnything is also true for a disk that was given up before, and namesAnythingNew is not.
func (l loss) namesAnything() bool { return len(l.Request.Disks)+len(l.Machines) > 0 }

func (l loss) namesAnythingNew() bool {
	return len(l.Machines) > 0 || l.hasDisk(func(d Disk) bool { return l.isNamed(d) && d.State != GivenUp })
}

func (l loss) isAwaited(d Disk) bool { return d.hasMissingMeta() && !l.isNamed(d) }

// listGone returns the metaservers that are given up, by this request or an earlier one.
func (l loss) listGone() (ids []string) {
	for _, d := range l.Facts.Disks {
		isGone := l.isNamed(d) || d.State == GivenUp
		if isGone && d.Meta != nil {
			ids = append(ids, d.Meta.ID)
		}
	}
	for _, m := range l.Members {
		if slices.Contains(l.Machines, m.Machine) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// listAwaited returns the metaservers on failed disks that are not given up.
func (l loss) listAwaited() (ids []string) {
	for _, d := range l.Facts.Disks {
		if l.isAwaited(d) {
			ids = append(ids, d.Meta.ID)
		}
	}
	return ids
}

// chooseSource prefers a voter, because only a voter can prove that it has all committed entries, and then the newest
// log. The result is zero if no intact metaserver is left.
func (l loss) chooseSource() Disk {
	usable := slices.DeleteFunc(slices.Clone(l.Facts.Disks), func(d Disk) bool {
		return !d.isRead() || d.Meta.State != Intact || l.isNamed(d)
	})
	voting := slices.DeleteFunc(slices.Clone(usable), func(d Disk) bool { return !l.isVoter(d.Meta.ID) })
	if len(voting) > 0 {
		usable = voting
	}
	if len(usable) == 0 {
		return Disk{}
	}
	return slices.MaxFunc(usable, func(a, b Disk) int { return compareLogs(a.Meta, b.Meta) })
}

func (l loss) isVoter(id string) bool { return slices.Contains(l.ListVoters(), id) }

// hasMetadata reports whether a metaserver's folder can be opened here, even with a damaged table.
func (l loss) hasMetadata() bool {
	return l.hasDisk(func(d Disk) bool { return d.isRead() && d.Meta.State != Damaged && !l.isNamed(d) })
}

func (l loss) needsNewGroup() bool {
	isAsked := l.Purpose == ToGiveUp || l.namesAnything()
	if !isAsked || slices.ContainsFunc(l.listRead(), (*Metaserver).isRecovering) {
		return false
	}
	replacesMachines := l.ReplaceRunning && len(l.Machines) > 0
	return replacesMachines || l.LacksQuorumWithout(l.listGone()...)
}

// judgeRemoval is for a request that leaves the Raft group as it is.
func (l loss) judgeRemoval(v Verdict) Verdict {
	if l.Purpose == ToStart && !l.namesAnythingNew() {
		return v.permit(GoOn, l.AcceptLoss)
	}
	return l.judgeCost(v, Remove)
}

// judgeCost adds the risks to objects, and permits action.
func (l loss) judgeCost(v Verdict, action Action) Verdict {
	if l.Cost == nil {
		// Only a start may go on without a count: it is the way out if nothing can count.
		v.Risks |= MayDamageObjects
		if l.Purpose != ToStart || !l.AcceptLoss {
			return v.refuse(Uncounted)
		}
		return v.permit(action, l.AcceptLoss)
	}
	if l.Cost.Damaged > 0 {
		v.Risks |= DamagesObjects
	}
	// A start removes machines later, and they may take new blocks until then.
	mayBeOutdated := l.Purpose == ToStart && len(l.Machines) > 0
	if l.Cost.Unreachable > 0 || mayBeOutdated {
		v.Risks |= MayDamageObjects
	}
	if l.Cost.Unconfirmed > 0 {
		if v.Risks == 0 && !l.AcceptLoss {
			return v.refuse(Unconfirmed)
		}
		v.Risks |= MayDamageObjects
	}
	return v.permit(action, l.AcceptLoss)
}

// judgeNewGroup is for a request that takes the quorum. source is nil if no intact metaserver is left.
func (l loss) judgeNewGroup(v Verdict, source *Metaserver) Verdict {
	v.NeedsNewGroup = true
	switch {
	case source == nil && l.hasMetadata():
		return v.refuse(SourceIsDamaged)
	case source == nil:
		return v.refuse(NoSource)
	case slices.ContainsFunc(l.listAwaited(), l.isVoter):
		return v.refuse(AwaitsDisk) // it may have entries that the source lacks
	}
	isElsewhere := func(id string) bool {
		return !l.hasDisk(func(d Disk) bool { return d.Meta != nil && d.Meta.ID == id })
	}
	if len(l.Machines) > 0 || slices.ContainsFunc(l.ListVoters(), isElsewhere) {
		l.HasVoterElsewhere = true
	}
	if !source.HasLogEnd || source.Version.IsZero() {
		v.Risks |= MayBeOlderCopy
	}
	v, why := l.judgeSource(v, source)
	if why != 0 {
		return v.refuse(why)
	}
	return l.judgeCost(v, BeginGroup)
}

// judgeStart is for a start whose named disks and machines are not known to take the quorum.
func (l loss) judgeStart(v Verdict, source *Metaserver) Verdict {
	absent := slices.Concat(l.listGone(), l.listAwaited())
	mayLackQuorum := len(l.ListVoters()) == 0 && len(absent) > 0
	if mayLackQuorum && l.namesAnythingNew() {
		v.Risks |= MayLoseChanges
	}
	// Only a table tells which voters the named machines have, so they may have taken the quorum.
	lacksMembers := len(l.Machines) > 0 && len(l.Members) == 0 && !l.HasLeader
	isTableDamaged := slices.ContainsFunc(l.listRead(), func(m *Metaserver) bool { return m.State == DamagedTable })
	switch {
	case lacksMembers && source == nil && isTableDamaged:
		return v.refuse(SourceIsDamaged)
	case len(l.listAwaited()) == 0 || !l.LacksQuorumWithout(absent...):
		return l.judgeRemoval(v)
	case l.namesAnythingNew():
		return v.refuse(AwaitsDisk)
	case len(l.ListVoters()) == 2 && source != nil && l.isVoter(source.ID) && l.HasWitness:
		return v.permit(ServeReads, l.AcceptLoss)
	}
	return v.wait(AwaitsDisk)
}

// judgeStartWithoutMetadata keeps a start from replacing a cluster's only metaserver, or giving it up.
func (l loss) judgeStartWithoutMetadata(v Verdict) Verdict {
	lacksMetadataDisk := l.hasDisk(func(d Disk) bool { return d.hasMissingMeta() && d.IsMetadataOnly })
	givesUpMetadata := l.hasDisk(func(d Disk) bool { return d.hasMissingMeta() && l.isNamed(d) })
	switch {
	case l.IsFounding && len(l.listAwaited()) > 0:
		return v.refuse(SecondCluster)
	case l.IsFounding, l.Peers > 0:
	case lacksMetadataDisk && l.IsRestoring:
	case lacksMetadataDisk && !l.AcceptLoss:
		return v.refuse(MetadataIsMissing)
	case givesUpMetadata:
		v.Risks |= LosesAllMetadata
		if !l.AcceptLoss {
			return v.refuse(NeedsConsent)
		}
	}
	return l.judgeRemoval(v)
}
