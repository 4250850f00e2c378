package report

import (
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Upgrade says whether the servers can go back to the previous release.
type Upgrade struct {
	// State is "migrating", "pending", "held", "finalizing" or "finalized".
	State           string `json:"state"`
	CanGoBack       bool   `json:"can_go_back"`
	PreviousRelease string `json:"previous_release"`
	// FinalizesInSeconds is what is left of the week after which a pending upgrade is finalized. It is absent if the week
	// has not begun.
	FinalizesInSeconds *uint64 `json:"finalizes_in_seconds,omitempty"`
	// Obstacle says what prevents the finalization now.
	Obstacle string `json:"obstacle,omitempty"`
}

// UpgradeOf returns the state of the upgrade; nil if s has none.
func UpgradeOf(s *pb.ClusterStatus) *Upgrade {
	u := s.GetUpgrade()
	if u == nil {
		return nil
	}
	out := &Upgrade{
		State: strings.ToLower(u.GetState().String()), PreviousRelease: u.GetPreviousRelease(), Obstacle: u.GetObstacle(),
		CanGoBack: u.GetState() == pb.Upgrade_PENDING || u.GetState() == pb.Upgrade_HELD,
	}
	if u.LeftMs != nil {
		out.FinalizesInSeconds = new(u.GetLeftMs() / 1000)
	}
	return out
}

// Text describes the upgrade in one line.
func (u *Upgrade) Text() string {
	if u.State == "finalized" {
		return "none in progress" // A new cluster has this state too, and has never run another release.
	}
	state, verb := u.State, "cannot"
	if u.CanGoBack {
		verb = "can"
	}
	if left := u.FinalizesInSeconds; left != nil && *left > 0 {
		state = "will be finalized in " + text.Age(time.Duration(*left)*time.Second)
	} else if state == "pending" {
		state = "not finalized"
	}
	line := state + "; the servers " + verb + " go back to release " + u.PreviousRelease
	if u.State == "migrating" {
		line = "the store takes no changes until it is migrated to this release"
	}
	if u.Obstacle != "" {
		line += "; " + u.Obstacle
	}
	return line
}
