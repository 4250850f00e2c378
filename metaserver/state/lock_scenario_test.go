package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/retention"
)

var lockModes = map[string]pb.LockMode{"governance": pb.LockMode_LOCK_MODE_GOVERNANCE, "compliance": pb.LockMode_LOCK_MODE_COMPLIANCE}

// lockVerbs are `locking`, which creates a bucket with object lock, `lock-on`, `default MODE days=N`, `lock NAME[@ID]`,
// `commit-locked`, `bypass NAME@ID...`, `resort begin|end`, and `remember`, which registers a node with first=VERSION.
func (s *scenario) lockVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"locking": func(a *arguments) *record.Command {
			return createBucketCommand(parseBucket(a), &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED, ObjectLock: true})
		},
		"lock-on": func(a *arguments) *record.Command {
			return updateBucketCommand(parseBucket(a), &pb.BucketChange{ObjectLock: true})
		},
		"remove-bucket": func(a *arguments) *record.Command { return deleteBucketCommand(parseBucket(a)) },
		"default": func(a *arguments) *record.Command {
			d := &pb.DefaultRetention{Mode: lockModes[a.word(0)], Days: uint32(a.number("days", 0)), Years: uint32(a.number("years", 0))}
			return updateBucketCommand(parseBucket(a), &pb.BucketChange{DefaultRetention: d})
		},
		"lock": func(a *arguments) *record.Command {
			name, id, _ := strings.Cut(a.word(0), "@")
			return &record.Command{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{
				Call: s.parseCall(a), Bucket: parseBucket(a), Name: name, VersionId: id, Change: s.parseLockChange(a), BypassGovernance: a.text("bypass") == "yes",
			}}}
		},
		"commit-locked": func(a *arguments) *record.Command {
			c := s.buildCommit(a)
			c.GetCommit().Lock = s.parseLockChange(a)
			return c
		},
		"bypass": func(a *arguments) *record.Command {
			c := s.versionVerbs()["purge"](a)
			c.GetDeleteVersions().BypassGovernance = true
			return c
		},
		"resort": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_LastResort{LastResort: &pb.LastResortRequest{End: a.word(0) == "end"}}}
		},
		"remember": func(a *arguments) *record.Command {
			c := s.buildRegister(a)
			c.GetRegister().FirstLock = s.versionArgument(a, "first")
			return c
		},
	}
}

// parseLockChange reads mode= with until=, and hold=on|off. asked= is the client's clock, if that is not the leader's.
func (s *scenario) parseLockChange(a *arguments) *pb.LockChange {
	c := &pb.LockChange{}
	if mode, said := a.get("mode"); said {
		c.Retention = &pb.Retention{Mode: lockModes[mode], RetainUntilUnixMs: int64(a.number("until", 0)), AskedUnixMs: int64(a.number("asked", uint64(s.now)))}
	}
	if hold, said := a.get("hold"); said {
		c.LegalHold = new(hold == "on")
	}
	return c
}

// printLocks prints the locks of a bucket's versions, what the cluster knows of locks, and whether an idle leader
// has to count time.
func (s *scenario) printLocks(a *arguments) (out string) {
	s.requireNoError(state.WalkVersions(s.m.table, parseBucket(a), "", "", s.m.Version(), func(v *state.Stored) bool {
		if l := v.Lock; l != nil {
			out += fmt.Sprintf("%s@%s %s until %d due %d hold %t\n", v.Name, state.VersionID(v.Object), retention.ModeName(l.Mode), l.DueUnixMs, l.DueElapsedMs, l.LegalHold)
		}
		return true
	}))
	c, err := state.ClusterRow(s.m.table)
	s.requireNoError(err)
	out += fmt.Sprintf("%d buckets, restored %t, paused %d", c.Locks.GetBuckets(), c.Locks.GetRestored(), c.Settings.PausedClasses)
	wait, waits, err := state.TimeToNextDue(s.m.table, int64(c.ElapsedMs))
	if s.requireNoError(err); waits {
		out += fmt.Sprintf(", ticks for %d", wait)
	}
	return out + "\n"
}

func printLocked(refusals []*pb.LockRefusal) (out string) {
	for _, r := range refusals {
		out += fmt.Sprintf(" (item %d: %d left)", r.Item, r.LeftMs)
	}
	return out
}
