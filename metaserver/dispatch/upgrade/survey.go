package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxNamed bounds the servers that one message names.
const maxNamed = 3

// Survey names the servers whose release lacks a feature level, and those that do not say which one they run.
type Survey struct {
	Level            uint32
	Outdated, Silent []string
	// joining has those of Silent that are in the Raft group, and have no row yet.
	joining []string
}

// NewSurvey returns an empty survey for the next level that the cluster is to reach.
func (p Progress) NewSurvey() Survey {
	if p.State() == pb.Upgrade_MIGRATING {
		return Survey{Level: featurelevel.Floor}
	}
	return Survey{Level: state.FeatureLevel}
}

// Add records the highest feature level that a server supports.
func (s *Survey) Add(server string, level uint32, responds bool) {
	switch {
	case !responds:
		s.Silent = append(s.Silent, server)
	case level < s.Level:
		s.Outdated = append(s.Outdated, server)
	}
}

// AddJoining records a member of the Raft group that has no row yet.
func (s *Survey) AddJoining(id string) {
	name := NameMetaserver(id, "joining")
	s.Silent = append(s.Silent, name)
	s.joining = append(s.joining, name)
}

// Obstacle says what keeps the upgrade from being finalized, or the store from being migrated, and what to do; "" if
// nothing does.
func (p Progress) Obstacle(s Survey) string {
	unmarked := slices.Clone(s.joining)
	for _, m := range p.Members {
		if m.GetFeatureLevel() < p.LevelToAnnounce(m.GetId()) {
			unmarked = append(unmarked, NameMetaserver(m.GetId(), m.GetClientAddress()))
		}
	}
	absent := slices.DeleteFunc(slices.Clone(unmarked), func(name string) bool { return !slices.Contains(s.Silent, name) })
	isMigrating := p.State() == pb.Upgrade_MIGRATING
	switch {
	case len(s.Outdated) > 0:
		return "an earlier release still runs on " + nameSome(s.Outdated) + "; upgrade every server"
	case isMigrating && len(absent) > 0:
		return "this release has not started on " + nameSome(absent) + "; start it there, or run `ashlar member remove` for a metaserver that will not return"
	case isMigrating && len(unmarked) > 0:
		return "the new feature level is not yet recorded by " + nameSome(unmarked) + "; if this lasts, make its disk writable and free space there, or run `ashlar member remove`"
	case isMigrating && !p.Cluster.GetUsageCounted():
		return "the leader is counting the objects of each bucket; wait for that"
	case isMigrating:
		return ""
	case len(s.Silent) > 0:
		return "there is no response from " + nameSome(s.Silent) + "; start every server, or remove those that will not return"
	case len(unmarked) > 0:
		return "the new feature level is not yet announced by " + nameSome(unmarked) + "; if this lasts, see the log there"
	}
	return ""
}

// NameMetaserver names a metaserver in a Survey.
func NameMetaserver(id, address string) string {
	return fmt.Sprintf("metaserver %.12s (%s)", id, address)
}

func nameSome(servers []string) string {
	servers = slices.Sorted(slices.Values(servers))
	if more := len(servers) - maxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(servers[:maxNamed], ", "), more)
	}
	return strings.Join(servers, ", ")
}
