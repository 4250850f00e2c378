//go:build scenarios

package recovery_test

import (
	"fmt"
	"iter"
	"slices"

	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/protocol"
)

// A world is the truth about a cluster. The tests derive the facts from it, and check each verdict against it.
type world struct {
	// here are the disks of the machine that asks. Each of the others is a machine with one disk.
	here, others []server
}

// server is a disk with its metaserver.
type server struct {
	role role
	fate fate
	// isNamed means that the request gives it up.
	isNamed bool
	name    string
}

type role string

const (
	blocksOnly role = "blocks"
	nonVoter   role = "non-voter"
	voter      role = "voter"
)

type fate string

const (
	current      fate = "current"
	stale        fate = "stale" // it lacks the last committed entry
	damagedLog   fate = "damaged log"
	damagedTable fate = "damaged table"
	down         fate = "down"
	givenUp      fate = "given up"
)

const (
	maxMachines, maxDisks = 3, 4
	// committed is the index of the last committed entry.
	committed = 10
)

func positionAt(index uint64) verdict.Position {
	return verdict.Position{Version: protocol.Version{Generation: 1, Counter: index}, Term: 1, Index: index}
}

func listKinds(fates ...fate) (kinds []server) {
	for _, r := range []role{blocksOnly, nonVoter, voter} {
		for _, f := range fates {
			if r != blocksOnly || f == current || f == down {
				kinds = append(kinds, server{role: r, fate: f})
			}
		}
		kinds = append(kinds, server{role: r, fate: down, isNamed: true})
	}
	return kinds
}

// combine returns each choice of n kinds, in one order.
func combine(kinds []server, n int) (all [][]server) {
	if n == 0 {
		return [][]server{nil}
	}
	for i, first := range kinds {
		for _, rest := range combine(kinds[i:], n-1) {
			all = append(all, append([]server{first}, rest...))
		}
	}
	return all
}

func nameAll(servers []server, prefix string) []server {
	servers = slices.Clone(servers)
	for i := range servers {
		servers[i].name = fmt.Sprint(prefix, i+1)
	}
	return servers
}

func eachWorld() iter.Seq[world] {
	ownKinds := listKinds(current, stale, damagedLog, damagedTable, down, givenUp)
	otherKinds := append(listKinds(current, down), server{role: voter, fate: current, isNamed: true})
	return func(yield func(world) bool) {
		for machines := 1; machines <= maxMachines; machines++ {
			for disks := 1; disks+machines-1 <= maxDisks; disks++ {
				for _, here := range combine(ownKinds, disks) {
					for _, others := range combine(otherKinds, machines-1) {
						w := world{nameAll(here, "/d"), nameAll(others, "h")}
						if len(w.listVoters()) > 0 && !yield(w) {
							return
						}
					}
				}
			}
		}
	}
}

func (w world) all() []server { return slices.Concat(w.here, w.others) }

func (w world) listVoters() (ids []string) {
	for _, s := range w.all() {
		if s.role == voter {
			ids = append(ids, s.name)
		}
	}
	return ids
}

// isMajority reports whether most voters match.
func (w world) isMajority(matches func(server) bool) bool {
	lead := 0
	for _, s := range w.all() {
		switch {
		case s.role != voter:
		case matches(s):
			lead++
		default:
			lead--
		}
	}
	return lead > 0
}

func (s server) runs() bool { return s.fate == current || s.fate == stale }

func (s server) isHere() bool { return s.name[0] == '/' }

func (s server) isGone() bool { return s.isNamed || s.fate == givenUp }

// isRolledBack reports whether a disk is an older copy. No log can show that, so the blockservers must.
func (w world) isRolledBack() bool {
	return !w.isMajority(func(s server) bool { return s.fate != stale })
}

func (w world) find(name string) server {
	all := w.all()
	return all[slices.IndexFunc(all, func(s server) bool { return s.name == name })]
}

func (w world) request(purpose verdict.Purpose, acceptsLoss bool) verdict.Request {
	q := verdict.Request{Purpose: purpose, AcceptLoss: acceptsLoss}
	for _, s := range w.all() {
		switch {
		case s.isNamed && s.isHere():
			q.Disks = append(q.Disks, s.name)
		case s.isNamed:
			q.Machines = append(q.Machines, s.name)
		}
	}
	return q
}

// facts returns all that can be known, if no object and no backup is in the way.
func (w world) facts(purpose verdict.Purpose) verdict.Facts {
	f := verdict.Facts{HasWitness: true, HasOtherNodes: len(w.others) > 0, Cost: &verdict.Cost{}, Backup: &verdict.Backup{}}
	f.HasLeader = w.isMajority(func(s server) bool { return s.runs() && (purpose == verdict.ToGiveUp || !s.isHere()) })
	if w.isRolledBack() {
		f.Seen = positionAt(committed).Version
	}
	for _, s := range w.all() {
		f.IsNamedAlive = f.IsNamedAlive || f.HasLeader && s.isNamed && s.runs()
		switch {
		case s.isHere():
			f.Disks = append(f.Disks, w.describeDisk(s))
		case s.role != blocksOnly:
			f.Peers++
			f.Members = append(f.Members, verdict.Member{ID: s.name, Machine: s.name})
		}
	}
	return f
}

func (w world) describeDisk(s server) verdict.Disk {
	d := verdict.Disk{ID: s.name, State: verdict.Works}
	m := verdict.Metaserver{ID: s.name, State: verdict.Intact, Voters: w.listVoters(), Position: positionAt(committed), HasLogEnd: true, HasCA: true}
	switch s.fate {
	case stale:
		m.Position = positionAt(committed - 1)
	case damagedLog:
		m.State, m.Position, m.HasLogEnd = verdict.Damaged, positionAt(committed-1), false
	case damagedTable:
		m.State = verdict.DamagedTable
	case down:
		d.State, m = verdict.Failed, verdict.Metaserver{ID: s.name}
	case givenUp:
		d.State, m = verdict.GivenUp, verdict.Metaserver{ID: s.name}
	}
	if s.role != blocksOnly {
		d.Meta = &m
	}
	return d
}

// draft returns what a rebuild makes of the disks here. Without a current log, it ends where a stale one does.
func (w world) draft() *verdict.Draft {
	hasLastEntry := func(s server) bool { return s.role != blocksOnly && (s.fate == current || s.fate == damagedTable) }
	if slices.ContainsFunc(w.here, hasLastEntry) {
		return &verdict.Draft{Position: positionAt(committed), HasCA: true}
	}
	return &verdict.Draft{Position: positionAt(committed - 1), HasCA: true}
}
