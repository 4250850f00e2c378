package schedule

import (
	"fmt"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// explainStripes says what a block waits for because of its code or its stripes, or returns "" if nothing.
func (p *planner) explainStripes(h protocol.Hash, b *record.Block) (string, error) {
	rows, err := state.ListBlockWork(p.r, h)
	if err != nil {
		return "", err
	}
	for _, class := range []uint32{state.ClassRebuild, state.ClassSeal, state.ClassCode, state.ClassRecode} {
		for _, w := range rows {
			if w.Class != class {
				continue
			}
			if class == state.ClassCode {
				return p.explainWaitForCode(w, b)
			}
			if s := p.readStripe(state.StripeOfWork(w.Hash)); s != nil {
				return p.explainStripe(s, w)
			}
		}
	}
	return "", p.failed
}

func (p *planner) explainWaitForCode(w state.DueWork, b *record.Block) (string, error) {
	code, _ := state.SplitCodeLane(w.Lane)
	text := fmt.Sprintf("it is to join a stripe of the erasure code %s", code)
	switch {
	case state.BlockCode(b) == 0:
		text = fmt.Sprintf("some objects want it as copies and others in the erasure code %s, so it is to get %d copies", code, state.CopiesLike(code))
		if p.mustWait(w) {
			text += " in " + p.waitText(w)
		}
		return text, nil
	case p.obs.hasComputedParity(w.Hash):
		return text + "; a node was ordered to compute the parity", nil
	case w.Attempts > 0 || p.isPaused(w.Class):
		return p.explainRow(w.Hash, w.Class, w.Lane, text)
	case p.mustWait(w):
		return text + " in " + p.waitText(w), nil
	}
	if _, holders := p.choosePartition(code, []member{{hash: w.Hash, row: b}}, p.obs.Chance); holders == nil {
		return text + "; it waits: " + p.whyNoPartition(code, false).text, nil
	}
	if b.LeftOver {
		return fmt.Sprintf("%s when %d more blocks of about its size wait", text, code.Data()-1), nil
	}
	return fmt.Sprintf("%s, with %d more blocks of about its size", text, code.Data()-1), nil
}

// explainStripe says what a stripe's scheduled work waits for. It plans that work as a dry run to find out.
func (p *planner) explainStripe(s *stripe, w state.DueWork) (string, error) {
	text, why := fmt.Sprintf("stripe %016x", s.id), ""
	switch {
	case w.Class == state.ClassRebuild:
		text += " lacks shards"
		p.orderMissingPieces(s, w)
	case w.Class == state.ClassSeal:
		if text += " is forming"; s.isUnverified() {
			text = fmt.Sprintf("a node is to check the parity of stripe %016x", s.id)
		}
		_, waits := p.formStripe(s, w)
		why = waits.text
	case w.Lane == state.RecodeDissolve:
		if text += " is to be dissolved"; !p.mayDissolve(s) {
			why = "first its blocks need enough copies, or a new stripe that is whole"
		}
	case w.Attempts == 0 && p.mustWait(w):
		return text + " has spent blocks; it is replaced in " + p.waitText(w), nil
	default:
		text += " has spent blocks, and is to be replaced"
	}
	if why == "" && len(p.plan.Waiting) > 0 {
		why = p.plan.Waiting[0].Why
	}
	if why != "" && !p.isPaused(w.Class) {
		return text + "; it waits: " + why, p.failed
	}
	return p.explainRow(w.Hash, w.Class, w.Lane, text)
}

// whyPiecesStay says why a block's misplaced shards do not move, or returns "" if one can.
func (p *planner) whyPiecesStay(b *record.Block, links []*record.StripeLink) (why string) {
	for _, s := range p.seatsOf(links) {
		if node := p.destinationOf(s, b); node != 0 && p.newMakeOrder(&p.obs, s, b, node, false) != nil {
			return ""
		}
		why = p.whyNoMove(s).text
	}
	return why
}
