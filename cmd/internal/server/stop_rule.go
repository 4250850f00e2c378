package server

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
)

// An orchestrator may stop a machine although the cluster needs it: Kubernetes restarts a pod while another one is down,
// and Karpenter deletes all pods at once. So with Config.StopWait, a signalled server keeps serving until the other
// machines pass their check for redundancy. It asks them and not only the leader, because only they know their own disks.
// Without an answer from a leader, they alone decide.
//
// A server that finds no obstacle announces that it leaves, and then asks again. So of two servers that try at once, at
// least one sees the announcement of the other, and withdraws its own.
//
// If all machines are signalled, a server cannot tell whether they are being replaced or stopped for good. So one goes
// first, and the others wait whether it returns.

// The values of gateway.StoppingHeader.
const phaseWaiting, phaseLeaving = "waiting", "leaving"

const (
	// returnTimeout ends the wait if all other machines are down or stopping. It is the time for an orchestrator to
	// create a machine, move the volumes there, and start the server.
	returnTimeout = 10 * time.Minute
	// aloneTimeout ends the wait if all other machines are down. That is also how it looks when Kubernetes has deleted
	// the Service that gives them their names.
	aloneTimeout = 20 * time.Second
)

// neighbor is what another machine has responded to the check for redundancy.
type neighbor struct {
	host, stopPhase         string
	responds, hasRedundancy bool
	// isUnresolved means that DNS has failed, so the machine was not asked.
	isUnresolved bool
}

func (n neighbor) keepsRunning() bool { return n.responds && n.stopPhase == "" }

func (n neighbor) mayBeUp() bool { return n.responds || n.isUnresolved }

// stopFacts are what a signalled server knows.
type stopFacts struct {
	others                      []neighbor
	hasRedundancy, hasAnnounced bool
	// askLeader is called only if its answer matters.
	askLeader func() (monitor.StopAnswer, error)
	// limit is Config.StopWait, and waited the time since the signal.
	limit, waited time.Duration
	// noneRunsFor is the time since another machine was last seen to keep running, and aloneFor since one was seen at all.
	noneRunsFor, aloneFor time.Duration
}

// observe records a round of checks, which has ended this long after the previous one.
func (f *stopFacts) observe(others []neighbor, elapsed time.Duration) {
	f.others = others
	f.waited += elapsed
	f.noneRunsFor += elapsed
	f.aloneFor += elapsed
	if slices.ContainsFunc(others, neighbor.keepsRunning) {
		f.noneRunsFor = 0
	}
	if slices.ContainsFunc(others, neighbor.mayBeUp) {
		f.aloneFor = 0
	}
}

// stopStep is what a signalled server does next.
type stopStep int

const (
	keepServing stopStep = iota
	announceStop
	stopSafely
	stopWithCluster
	stopAtLimit
)

// decide returns the next step, and the obstacle if there is one.
func (f *stopFacts) decide() (step stopStep, why string) {
	why = f.findObstacle()
	switch {
	case why == "" && f.hasAnnounced:
		return stopSafely, ""
	case why == "":
		return announceStop, ""
	case f.aloneFor > aloneTimeout, f.noneRunsFor > returnTimeout:
		return stopWithCluster, why
	case f.waited > f.limit:
		return stopAtLimit, why
	}
	return keepServing, why
}

// findObstacle returns why this machine must not stop now, or "". Less holds back a machine that lacks its own redundancy,
// because it may have to restart to replace a disk.
func (f *stopFacts) findObstacle() string {
	for _, n := range f.others {
		switch {
		case n.isUnresolved:
			return n.host + " does not respond, because DNS fails"
		case !n.responds:
			return n.host + " does not respond"
		case n.stopPhase == phaseLeaving:
			return n.host + " stops first"
		}
	}
	lacking := slices.IndexFunc(f.others, func(n neighbor) bool { return !n.hasRedundancy })
	switch {
	case lacking >= 0:
		if !f.hasRedundancy {
			// Only a yes counts, because the cluster may be too small just until the other machine has its vote.
			if answer, err := f.askLeader(); err == nil && answer.Why == "" {
				return ""
			}
		}
		return f.others[lacking].host + " lacks a disk, its copies or its vote, or cannot serve"
	case len(f.others) > 0 && f.hasRedundancy:
		if answer, _ := f.askLeader(); answer.MustWait() {
			return answer.Why
		}
	}
	return ""
}
