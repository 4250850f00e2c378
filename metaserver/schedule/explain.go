package schedule

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// ExplainBlock describes what a block waits for. It names only one reason.
func ExplainBlock(r state.Reader, obs Observation, h protocol.Hash) (string, error) {
	pic, err := readPlanningState(r)
	if err != nil {
		return "", err
	}
	obs.Limits = obs.Limits.withDefaults()
	p := &planner{planningState: pic, obs: obs}
	p.openBatches()
	b, found, err := state.BlockRow(r, h)
	if err != nil {
		return "", err
	}
	if !found {
		return "nothing: no record of it is kept", nil
	}
	switch b.Phase {
	case record.Block_LIVE:
		text, err := p.explainLive(h, b)
		return text, cmp.Or(err, p.failed)
	case record.Block_UNREFERENCED:
		return p.explainUnreferenced(h, b)
	case record.Block_CONDEMNED:
		return p.explainCondemned(h, b)
	}
	return "", nil
}

func (p *planner) explainUnreferenced(h protocol.Hash, b *record.Block) (string, error) {
	text, err := p.explainRow(h, state.ClassCondemn, 0, "nothing refers to it; it is to be garbage collected")
	if state.IsPinned(p.cluster, b) {
		text += "; first it waits for " + p.backupText()
	}
	return text, err
}

func (p *planner) explainLive(h protocol.Hash, b *record.Block) (string, error) {
	if want := p.redundancy(b); p.countTrustedCopies(b) < want {
		w, ok, err := state.FindWork(p.r, h, state.ClassRedundancy, uint32(len(b.Copies)))
		if err != nil {
			return "", err
		}
		text := fmt.Sprintf("%d of %d trusted copies exist", p.countTrustedCopies(b), want)
		if !ok {
			return text + "; unconfirmed copies are checked in the next inventory of their nodes", nil
		}
		for _, node := range p.candidates(b, w) {
			if p.obs.isInFlight(h, node) {
				return fmt.Sprintf("%s; node %d was ordered to copy it", text, node), nil
			}
		}
		if p.whyNoSource(b) != "" || !p.anyTakesBlocks(p.candidates(b, w)) && p.findReserve(b, w, p.isOnLastCopy(&p.obs, b)) == 0 {
			return text + "; " + p.whyNoCopy(b, w).text, nil
		}
		return p.explainRow(h, state.ClassRedundancy, w.Lane, text)
	}
	if b.Moving > 0 && !slices.ContainsFunc(b.Stripes, isMissingLink) {
		return p.explainMove(h, b)
	}
	for _, d := range b.Drops {
		if p.needsDroppedFile(&p.obs, h, b, d.Node) {
			return fmt.Sprintf("the copy on node %d was dropped, but may be needed again; if its file is there, it is counted and not deleted", d.Node), nil
		}
	}
	if len(b.Drops) > 0 {
		return p.explainDelete(h, b.Drops[0].Node, "a surplus copy was dropped")
	}
	if text, err := p.explainStripes(h, b); text != "" || err != nil {
		return text, err
	}
	if s := p.standingOf(h, b); !s.IsInPlace() {
		return p.explainUnmarked(b, &s)
	}
	return "nothing: it is live and whole", nil
}

func isMissingLink(l *record.StripeLink) bool { return l.Node == 0 }

func (p *planner) anyReachable(nodes []uint32) bool {
	for _, node := range nodes {
		if n := p.obs.node(node); n != nil && n.Reachable {
			return true
		}
	}
	return false
}

// explainCondemned says what a block that is marked for deletion waits for. It prefers to name a node that cannot
// delete the block now.
func (p *planner) explainCondemned(h protocol.Hash, b *record.Block) (string, error) {
	var members []uint32
	for _, node := range b.Pending {
		if !p.isMember(node) {
			continue
		}
		if p.whyNoDelete(node) != "" {
			return p.explainDelete(h, node, "it is condemned")
		}
		members = append(members, node)
	}
	if len(members) > 0 {
		return p.explainDelete(h, members[0], "it is condemned")
	}
	upto, why, err := p.reapLimit()
	if err == nil && upto.Less(state.VersionFromPB(b.Floor)) {
		return "every node has deleted it; its record waits: " + why, nil
	}
	if err != nil {
		return "", err
	}
	return p.explainRow(h, state.ClassReap, 0, "every node has deleted it; its record is to be removed")
}

func (p *planner) explainDelete(h protocol.Hash, node uint32, text string) (string, error) {
	text += fmt.Sprintf("; node %d has to delete its file", node)
	if why := p.whyNoDelete(node); why != "" {
		return text + ", but " + why, nil
	}
	if p.obs.isInFlight(h, node) {
		return text + " and was ordered to", nil
	}
	return p.explainRow(h, state.ClassDelete, node, text)
}

// explainRow says what a block's item in a background work queue is waiting for.
func (p *planner) explainRow(h protocol.Hash, class, lane uint32, text string) (string, error) {
	w, ok, err := state.FindWork(p.r, h, class, lane)
	switch {
	case err != nil:
		return "", err
	case !ok:
		return text + ", but the schedule has no row for it", nil
	case p.isPaused(class):
		return text + ", but the class " + ClassName(class) + " is paused", nil
	}
	if w.Attempts > 0 {
		text += fmt.Sprintf("; it failed %d times, last with %s", w.Attempts, protocol.Kind(w.Cause))
		if w.Detail != "" {
			text += " (" + w.Detail + ")"
		}
	}
	switch {
	case !p.mustWait(w):
		return text + "; it is due now", nil
	case class == state.ClassCondemn && w.Attempts == 0:
		return text + " when its grace period ends, in " + p.waitText(w), nil
	}
	return text + "; the next try is in " + p.waitText(w), nil
}
