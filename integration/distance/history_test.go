//go:build scenarios

package distance

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/history"
	"github.com/ashlar/ashlar/integration/wait"
)

var keepIn = flag.String("distance.histories", "", "folder for the histories that are not linearizable, and their pictures (default: a new temporary one)")

const (
	lostPackets = 0.01
	// Each direction between two sites gets its own delay in this range.
	leastDelay, mostDelay = 5 * time.Millisecond, 120 * time.Millisecond
	// laggingDelay keeps a follower several writes behind, and is too short for an election.
	laggingDelay = 500 * time.Millisecond
	// writesOfStep is how many writes must succeed before, during and after each fault.
	writesOfStep = 4
)

// fault strikes the sites of the leader and of the two followers. It returns those whose clients must still be served.
type fault struct {
	name   string
	strike func(b *bed, leader, follower, other *site) (served []*site)
}

var (
	leaderCutOff = fault{"the leader's site is cut off", func(b *bed, leader, follower, other *site) []*site {
		b.cutOff(leader.name)
		return []*site{follower, other}
	}}
	followerLags = fault{"a follower lags", func(b *bed, leader, follower, other *site) []*site {
		b.wan.SetDelay(leader.name, follower.name, laggingDelay)
		return []*site{leader, other}
	}}
	faults = []fault{
		leaderCutOff,
		followerLags,
		{"a follower's site is cut off", func(b *bed, leader, follower, other *site) []*site {
			b.cutOff(follower.name)
			return []*site{leader, other}
		}},
		{"nothing reaches the leader's site", func(b *bed, leader, follower, other *site) []*site {
			b.wan.Cut(follower.name, leader.name)
			b.wan.Cut(other.name, leader.name)
			return []*site{follower, other}
		}},
		{"nothing leaves the leader's site", func(b *bed, leader, follower, other *site) []*site {
			b.wan.Cut(leader.name, follower.name)
			b.wan.Cut(leader.name, other.name)
			return []*site{follower, other}
		}},
		{"nothing passes from the leader to one follower", func(b *bed, leader, follower, other *site) []*site {
			b.wan.Cut(leader.name, follower.name)
			return []*site{other}
		}},
	}
)

// trial strikes a bed with faults while its clients work.
type trial struct {
	*bed
	*workload
	chance *rand.Rand
}

func startTrial(t *testing.T, deploy deployment, binary string) *trial {
	b := newBed(t)
	r := &trial{bed: b, chance: rand.New(rand.NewPCG(b.seed, ^uint64(0)))}
	r.drawDelays()
	b.startCluster(deploy, binary)
	b.wan.SetLoss(lostPackets)
	r.workload = b.startWorkload()
	t.Cleanup(r.judge) // also after a wait that has failed
	return r
}

func (r *trial) drawDelays() {
	for _, from := range siteNames {
		for _, to := range siteNames {
			r.wan.SetDelay(from, to, leastDelay+time.Duration(r.chance.Int64N(int64(mostDelay-leastDelay))))
		}
	}
}

// awaitService waits until each of these sites has made new writes, and new reads.
func (r *trial) awaitService(when string, sites []*site) {
	r.t.Helper()
	since, began := r.recorder.Now(), time.Now()
	for _, s := range sites {
		wait.Until(r.t, s.name+" is served "+when, func() bool {
			reads, writes := 0, 0
			for _, o := range r.recorder.Operations() {
				switch {
				case o.Call < since, r.sites[o.Client/clientsOfSite] != s, !o.IsAnswered():
				case o.IsRead():
					reads++
				case o.Outcome != history.Refused:
					writes++
				}
			}
			return min(reads, writes) >= writesOfStep
		})
	}
	r.t.Logf("%s: served within %.1f s", when, time.Since(began).Seconds())
}

func (r *trial) suffer(f fault) {
	r.t.Helper()
	r.prefix.Add(1)
	r.awaitService("before "+f.name, r.sites)
	leader := r.findLeader()
	followers := r.listOthers(leader)
	first := r.chance.IntN(len(followers))
	r.awaitService("while "+f.name, f.strike(r.bed, leader, followers[first], followers[1-first]))
	r.wan.Heal()
	r.drawDelays()
	r.awaitService("after "+f.name, r.sites)
}

func (r *trial) judge() {
	r.stop()
	ops := r.recorder.Operations()
	verdict := history.Check(ops, wait.Limit, "")
	r.t.Logf("%d operations, %d judged, %d with an unknown outcome", verdict.Operations, verdict.Judged, verdict.Ambiguous)
	if !verdict.IsClean() {
		r.t.Errorf("%v\nthe history is in %s", verdict.Err(), r.keep(ops))
		return
	}
	kinds := map[string]bool{}
	for _, o := range ops {
		kinds[strings.Join(strings.Fields(fmt.Sprint(o.Verb, " ", o.Condition, " ", o.Outcome)), " ")] = true
	}
	for _, kind := range []string{
		"put done", "put if-absent done", "put if-absent refused", "put if-tag done", "put if-tag refused",
		"delete gone", "get done", "get absent", "stat done", "stat absent", "list done",
	} {
		if !kinds[kind] {
			r.t.Errorf("the history has no %q", kind)
		}
	}
	if history.Check(makeListingStale(r.t, ops), wait.Limit, "").Broken == nil {
		r.t.Error("the check has passed the history with a stale listing")
	}
}

// keep saves a history with its pictures, and returns their folder.
func (r *trial) keep(ops []history.Operation) string {
	dir, err := os.MkdirTemp(*keepIn, fmt.Sprint("history-", r.seed, "-"))
	must(r.t, err)
	must(r.t, history.Save(filepath.Join(dir, "history.jsonl"), ops))
	history.Check(ops, wait.Limit, dir)
	return dir
}

// makeListingStale lets one listing repeat an earlier one, although a put has replaced an object of that in between.
func makeListingStale(t *testing.T, ops []history.Operation) []history.Operation {
	ops = slices.Clone(ops)
	for _, earlier := range ops {
		if len(earlier.Listed) == 0 {
			continue
		}
		put := slices.IndexFunc(ops, func(o history.Operation) bool {
			return o.Verb == history.Put && o.Outcome == history.Done && o.Key == earlier.Listed[0].Key && o.Call > earlier.Return
		})
		if put < 0 {
			continue
		}
		later := slices.IndexFunc(ops, func(o history.Operation) bool {
			return o.Verb == history.List && o.Outcome == history.Done && o.Key == earlier.Key && o.Call > ops[put].Return
		})
		if later >= 0 {
			ops[later].Listed = earlier.Listed
			return ops
		}
	}
	t.Error("the history has no put between two listings")
	return ops
}

func TestRequestsAreLinearizable(t *testing.T) {
	inEachDeployment(t, func(t *testing.T, deploy deployment) {
		r := startTrial(t, deploy, ashlar)
		for _, i := range r.chance.Perm(len(faults)) {
			r.suffer(faults[i])
		}
	})
}

func TestRequestsAreLinearizableDuringAnUpgrade(t *testing.T) {
	inEachDeployment(t, func(t *testing.T, deploy deployment) {
		r := startTrial(t, deploy, cluster.BuildReleased(t, t.Context(), cluster.LastRelease))
		var releasedLevel int
		r.awaitStatus("a status", func(s status) bool {
			releasedLevel = s.FeatureLevel
			return true
		})
		for step, i := range r.chance.Perm(len(r.sites)) {
			r.upgrade(r.sites[i])
			if isMixed := step < len(r.sites)-1; isMixed {
				r.suffer(followerLags)
				r.suffer(leaderCutOff)
			}
		}
		r.operator.SetBinary(ashlar)
		r.operator.AwaitSuccess("cluster", "upgrade", "finalize")
		r.awaitStatus("a higher feature level", func(s status) bool { return s.FeatureLevel > releasedLevel })
		r.suffer(leaderCutOff)
	})
}

func (r *trial) upgrade(s *site) {
	r.t.Helper()
	r.prefix.Add(1)
	for _, p := range s.processes {
		p.Stop()
		p.SetBinary(ashlar)
		p.launch()
		r.awaitService("after the upgrade of "+p.line[0]+" at "+s.name, r.sites)
	}
}
