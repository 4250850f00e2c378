package verdict

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// Facts are what one machine knows. A separate metaserver is a machine with one disk, and a blockserver one whose
// disks have no metaserver.
type Facts struct {
	Disks []Disk
	// IsFounding means that the machine belongs to no cluster yet, and IsRestoring that it starts from a backup.
	IsFounding, IsRestoring bool
	// HasWitness means that the machine has recorded, outside its disks, how far the log has come.
	HasWitness bool

	// Peers is the number of other machines' metaservers that this one has an address of.
	Peers int
	// HasOtherNodes means that other machines have blockservers.
	HasOtherNodes bool
	// Members are the cluster's metaservers, as far as they are known.
	Members []Member
	// Voters are the ids of the voters, as another server reports them. They are used if no log here tells.
	Voters []string
	// HasLeader is false also if nobody has looked for one.
	HasLeader bool
	// IsNamedAlive means that a server which the request names responds to the leader, from another machine.
	IsNamedAlive bool
	// The metaserver that begins a new group asks the other members for these. HasVoterElsewhere means that the voters are
	// on several machines of `ashlar server`. HasUnconfirmedNonVoter means that a non-voter does not confirm that it never
	// got a vote. IsOtherVoterAhead means that a voter on another machine has entries which this one lacks.
	HasVoterElsewhere, HasUnconfirmedNonVoter, IsOtherVoterAhead bool

	// Seen is the highest version that a blockserver is known to have seen.
	Seen protocol.Version
	// Cost, Backup and Draft are nil while they are unknown.
	Cost   *Cost
	Backup *Backup
	Draft  *Draft
}

// Disk is a disk of the machine.
type Disk struct {
	ID             string
	State          DiskState
	IsMetadataOnly bool
	// Meta is nil unless the disk has a metaserver, or should have one.
	Meta *Metaserver
}

// DiskState says whether a disk can be used.
type DiskState int

const (
	// Failed means that the disk is missing, hangs or returns errors. It may come back.
	Failed DiskState = iota
	// Works means that the disk can be read.
	Works
	// Replaced means that the disk is missing, and an empty one is mounted in its place.
	Replaced
	// GivenUp means that the disk was declared lost before. Its metaserver may still be a voter.
	GivenUp
)

// Metaserver is the folder of a metaserver. Apart from ID, its fields are zero if they are unknown.
type Metaserver struct {
	ID    string
	State MetaState
	// Voters are those of the last configuration in its log. MayBeUndone means that the group may have discarded that.
	Voters      []string
	MayBeUndone bool
	// Position is the end of its log. HasLogEnd means that it has provably stored nothing later.
	Position
	HasLogEnd bool
	// IsBehindWitness means that the machine has seen a later entry.
	IsBehindWitness bool
	// HasCA means that its certificate authority is usable, and LacksFolder that nothing is left of it.
	HasCA, LacksFolder bool
}

// MetaState says whether a metaserver can run on its folder.
type MetaState int

const (
	// Unread means that the folder was not read, or cannot be.
	Unread MetaState = iota
	// Intact means that no damage is known.
	Intact
	// Recovering means that its next start completes a new group.
	Recovering
	// Damaged means that the folder is gone, or has damage outside its table.
	Damaged
	// DamagedTable means that the table has failed its check. It may open, and lack rows.
	DamagedTable
)

// Position is an entry of the Raft log, and the version of the metadata after it.
type Position struct {
	Version     protocol.Version
	Term, Index uint64
}

// Member is a metaserver, and the name of its machine.
type Member struct{ ID, Machine string }

// Cost counts the objects that depend on what a request names.
type Cost struct {
	// Damaged objects lose a block. Unreachable ones need a node that does not respond, and Unconfirmed ones need copies
	// that an inventory has yet to confirm.
	Damaged, Unreachable, Unconfirmed uint64
}

// Backup is the newest backup on the blockservers that respond. It is zero if they have none.
type Backup struct {
	Version protocol.Version
	// IsUnreadable means that no backup which is newer than the source could be read in full.
	IsUnreadable bool
}

// Draft is the metadata that a rebuild has built.
type Draft struct {
	Position
	// Seen is the highest version that the backups or the draft's own table know of.
	Seen                   protocol.Version
	IsBehindWitness, HasCA bool
}

// IsOutdated reports whether the blockservers have seen a later version than v. It is false if v is unknown.
func (f Facts) IsOutdated(v protocol.Version) bool { return !v.IsZero() && v.Less(f.Seen) }

// LacksQuorumWithout reports whether the voters are known, and have no majority without these metaservers.
func (f Facts) LacksQuorumWithout(ids ...string) bool {
	voters := f.ListVoters()
	left := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return slices.Contains(ids, id) })
	return len(voters) > 0 && len(left) < quorumOf(voters)
}

func quorumOf(voters []string) int { return len(voters)/2 + 1 }

// ListVoters returns the voters according to the newest log; none if they are unknown.
func (f Facts) ListVoters() []string {
	if newest := f.FindNewest(); newest != nil && len(newest.Voters) > 0 {
		return newest.Voters
	}
	return f.Voters
}

// listRead returns the metaservers whose folders were read.
func (f Facts) listRead() (read []*Metaserver) {
	for _, d := range f.Disks {
		if d.isRead() {
			read = append(read, d.Meta)
		}
	}
	return read
}

// FindNewest returns the metaserver with the newest log, or nil.
func (f Facts) FindNewest() *Metaserver {
	read := f.listRead()
	if len(read) == 0 {
		return nil
	}
	return slices.MaxFunc(read, compareLogs)
}

// compareLogs orders logs as Raft does. Terms and indexes of different generations cannot be compared.
func compareLogs(a, b *Metaserver) int {
	areKnown := !a.Version.IsZero() && !b.Version.IsZero()
	if areKnown && a.Version.Generation != b.Version.Generation {
		return a.Version.Compare(b.Version)
	}
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
}

// HasOtherMachines reports whether the cluster has a server on another machine.
func (f Facts) HasOtherMachines() bool { return f.Peers > 0 || f.HasOtherNodes }

func (f Facts) hasDisk(matches func(Disk) bool) bool { return slices.ContainsFunc(f.Disks, matches) }

func (d Disk) isRead() bool { return d.State == Works && d.Meta != nil && d.Meta.State != Unread }

func (d Disk) isMissing() bool { return d.State == Failed || d.State == Replaced }

func (d Disk) hasMissingMeta() bool { return d.isMissing() && d.Meta != nil }

func (m *Metaserver) isDamaged() bool { return m.State == Damaged || m.State == DamagedTable }

func (m *Metaserver) isRecovering() bool { return m.State == Recovering }
