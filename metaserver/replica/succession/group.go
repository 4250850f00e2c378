// Package succession decides whether a leader gives way, and to whom. It is pure: it reads what the voters report about
// themselves and their links, and returns a step. Raft still decides who leads, so none of this bears on safety.
//
// Raft needs only small packets on connections that exist already, and its heartbeats go on while a disk is slow or full.
// So by itself it keeps a leader that serves nobody. Here, the leader compares itself with each voter in this order: can
// write, reaches a quorum, accepts clients, reaches all, has space, has a fast disk, is not the mirror.
//
// Invariants, by name:
//
//   - *never worse*: a successor has no grave defect that the leader lacks, and is better at the first difference.
//   - *doubt counts against the successor*: a link counts against the leader only while it keeps failing, but against a
//     successor from its first failure. So leadership stays where it is if a fault affects all.
//   - *others can elect*: a leader that still commits steps down only if the others are a quorum without it. With
//     five voters, it may hear neither end of a link. It then assumes that the link works: a wrong guess costs an
//     election at each try, and the opposite one would keep a leader that is cut off.
package succession

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/network/links"
)

// Voter is the last report of a voter. Without IsHeard, only its ID counts.
type Voter struct {
	ID      string
	IsHeard bool
	// IsFull and IsShort describe the space on its disk. IsRefusing is set if its client port accepts no connections.
	IsFull, IsShort, IsRefusing bool
	// IsMirror is set on the second of two machines. Each request of the first would cross the link to such a leader twice.
	IsMirror bool
	// IsResting is set during the cooldown after it has given way.
	IsResting bool
	// Sync is how long an append to its log takes; 0 if that is not known.
	Sync time.Duration
	// Links lacks the links that have had no recent failure.
	Links []links.Entry
	// IsCutOff and ReachesAll are what the voter's own Group says. It may hear voters that this member does not.
	IsCutOff, ReachesAll bool
}

// Group has all voters. The first is the member that decides.
type Group []Voter

// evidence says which rows count as a bad link.
type evidence func(links.Row) bool

func isInDoubt(r links.Row) bool { return !r.IsSteady() }

func keepsFailing(r links.Row) bool { return r.IsLasting() && r.HasFailed() }

// IsCutOff reports whether the first voter may lack links to a quorum.
func (g Group) IsCutOff() bool { return !g.reachesQuorum(g[0], isInDoubt) }

// ReachesAll reports whether no link of the first voter has failed recently.
func (g Group) ReachesAll() bool { return g.countMissed(g[0], isInDoubt) == 0 }

// YieldsElection reports whether the first voter should let the others ask for votes first.
func (g Group) YieldsElection() bool { return !g.reachesQuorum(g[0], links.Row.IsLasting) }

// FindFailedLink returns a link of the first voter whose last check has failed, and the voter that has made the check.
func (g Group) FindFailedLink() (from string, link links.Entry) {
	for _, v := range g[1:] {
		if link, found := g[0].findBadLink(v, links.Row.HasFailed); found {
			return g[0].ID, link
		}
		if link, found := v.findBadLink(g[0], links.Row.HasFailed); found {
			return v.ID, link
		}
	}
	return "", links.Entry{}
}

func (v Voter) findBadLink(to Voter, isBad evidence) (links.Entry, bool) {
	at := slices.IndexFunc(v.Links, func(e links.Entry) bool { return e.Peer == to.ID && isBad(e.Row) })
	if at < 0 || !v.IsHeard {
		return links.Entry{}, false
	}
	return v.Links[at], true
}

// countMissed counts the voters whose link with v is bad in either direction.
func (g Group) countMissed(v Voter, isBad evidence) (missed int) {
	for _, other := range g {
		_, isBadOut := v.findBadLink(other, isBad)
		_, isBadIn := other.findBadLink(v, isBad)
		if isBadOut || isBadIn {
			missed++
		}
	}
	return missed
}

func (g Group) isQuorum(voters int) bool { return voters > len(g)/2 }

func (g Group) reachesQuorum(v Voter, isBad evidence) bool {
	return g.isQuorum(len(g) - g.countMissed(v, isBad))
}

// canOthersElect reports whether nothing speaks against an election without the first voter.
func (g Group) canOthersElect() bool {
	others := g[1:]
	return slices.ContainsFunc(others, func(v Voter) bool { return g.isQuorum(len(others) - others.countMissed(v, isInDoubt)) })
}

func (g Group) hearsNobody() bool {
	return len(g) > 1 && !slices.ContainsFunc(g[1:], func(v Voter) bool { return v.IsHeard })
}
