package state_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This is the part of the twin for names, references and the registration of nodes. It also
// prints the twin's state.

func (w *twin) commitObject(q *pb.CommitRequest) string {
	old := w.objects[q.Name]
	if !w.meetsPrecondition(q.Precondition, old) {
		return w.answerText(protocol.PreconditionFailed)
	}
	if r := q.Removes; r != nil && (w.objects[r.Name] == nil || w.objects[r.Name].version != r.Version.Counter) {
		return w.answerText(protocol.Changed)
	}
	object := &twinObject{size: q.Size, blocks: hashesOf(q.Blocks)}
	if len(object.blocks) > 0 {
		object.asked = w.bucketRedundancy(q.Bucket)
	}
	if len(q.Upload) > 0 {
		u := w.uploads[string(q.Upload)]
		if u == nil || u.closed {
			return w.answerText(protocol.NotFound)
		}
		if u.bucket != q.Bucket || uint64(100*len(u.blocks)) != q.Size {
			return w.answerText(protocol.InvalidArgument)
		}
		object.blocks, object.ends, object.upload, object.asked = u.blocks, u.ends, string(q.Upload), u.asked
		if len(u.blocks) == 0 {
			object.asked = 0
		}
		w.closeUpload(string(q.Upload))
	} else if refused := w.referenceBlocks(q.Blocks, q.Claims, object.asked); refused != "" {
		return w.answerText(protocol.ClaimsRefused) + refused
	}
	object.version = w.takeVersion()
	w.objects[q.Name] = object
	answer := w.answerText(0)
	if old != nil {
		w.endObject(q.Name, old, object.version, pb.TrashCause_TRASH_CAUSE_OVERWRITTEN)
		w.addAuditLine(1, "%s", printEnded(q.Name, old.version, object.version))
		answer += fmt.Sprintf(" replaced 1.%d", old.version)
	}
	if q.Removes != nil {
		moved := w.objects[q.Removes.Name]
		w.endObject(q.Removes.Name, moved, w.takeVersion(), pb.TrashCause_TRASH_CAUSE_DELETED)
		delete(w.objects, q.Removes.Name)
		w.addAuditLine(2, "%s", printEnded(q.Removes.Name, moved.version, w.version))
	}
	return answer
}

func (w *twin) deleteObjects(q *pb.DeleteRequest) string {
	kinds, ended, due := "", "", int64(0)
	for _, item := range q.Items {
		o := w.objects[item.Name]
		switch {
		case o == nil:
			kinds += " not-found"
		case !w.meetsPrecondition(item.Precondition, o):
			kinds += " precondition-failed"
		default:
			kinds += " none"
			w.endObject(item.Name, o, w.takeVersion(), pb.TrashCause_TRASH_CAUSE_DELETED)
			delete(w.objects, item.Name)
			ended += printEnded(item.Name, o.version, w.version)
			if w.keep > 0 {
				due = w.now + int64(w.keep)
			}
		}
	}
	if ended != "" {
		w.addAuditLine(2, "%s", ended)
	}
	return w.answerText(0) + kinds + printTrashDue(due)
}

func (w *twin) unreferenceBlocks(q *record.Unreference) string {
	applied, stale, ended, causes := 0, 0, "", ""
	for _, step := range q.Steps {
		j := w.jobs[step.Job.Counter]
		if j == nil || j.cursor != step.Cursor {
			stale++
			continue
		}
		applied++
		before := ended
		for range step.Count {
			if j.cursor < uint64(len(j.blocks)) {
				hash := j.blocks[j.cursor]
				w.blocks[hash].asked[j.asked]--
				if w.blocks[hash].refs--; w.blocks[hash].refs == 0 {
					ended += fmt.Sprintf(" %x", hash[:4])
				}
				j.cursor++
			}
		}
		if ended != before {
			causes += fmt.Sprintf(" cause 1.%d", step.Job.Counter)
		}
		if j.cursor == uint64(len(j.blocks)) {
			delete(w.jobs, step.Job.Counter)
			delete(w.uploads, j.upload)
		}
	}
	if applied > 0 {
		w.takeVersion()
	}
	if ended != "" {
		w.addAuditLine(7, "%s%s", ended, causes)
	}
	return w.answerText(0) + fmt.Sprintf(" applied %d stale %d", applied, stale)
}

func (w *twin) countClaims(q *pb.ClaimsRequest) string {
	counted, changed := 0, false
	for i, hash := range hashesOf(q.Blocks) {
		block := w.blocks[hash]
		if block == nil || block.condemned || slices.Contains(hashesOf(q.Blocks)[:i], hash) {
			continue
		}
		for node, u := range w.believedClaims(hash, block.floor, q.Blocks, q.Claims) {
			counted++
			changed = changed || block.copies[node] < u
			block.copies[node] = max(block.copies[node], u)
		}
	}
	if w.raiseAckCounts(q.Claims) || changed {
		w.takeVersion()
	}
	return w.answerText(0) + fmt.Sprintf(" counted %d", counted)
}

func (w *twin) registerNode(q *pb.RegisterRequest) string {
	if q.HighestSeen.GetCounter() > w.version {
		return w.answerText(protocol.Unavailable)
	}
	node, known := w.identities[string(q.Identity)]
	if !known {
		node = uint32(len(w.nodes) + 1)
		w.identities[string(q.Identity)] = node
		w.nodes[node] = &twinNode{starts: []string{""}, state: joining}
	}
	n := w.nodes[node]
	if n.removed {
		return w.answerText(protocol.Removed)
	}
	last := len(n.starts) - 1
	if n.starts[last] != string(q.Start) {
		if slices.Contains(n.starts[max(0, last-8):], string(q.Start)) {
			return w.answerText(protocol.StaleRequest)
		}
		n.starts = append(n.starts, string(q.Start))
		n.incarnation++
		if w.takeVersion(); q.Disks[0].Acks < n.acks {
			n.due = w.version
		}
		n.acks = q.Disks[0].Acks
		w.updatePlacement(node, n)
		if !known {
			w.auditNewNode(node, q)
		}
	}
	out := w.answerText(0) + fmt.Sprintf(" node %d incarnation %d", node, n.incarnation)
	if n.due > 0 {
		out += " inventory due"
	}
	return out
}

func (w *twin) auditNewNode(node uint32, q *pb.RegisterRequest) {
	if w.level >= 2 {
		w.addAuditLine(28, " node %d at %s", node, q.Address)
	}
}

// updatePlacement changes the state of a node that registers. In a cluster without blocks,
// a new node is added to the layout at once. A node that was down is up again.
func (w *twin) updatePlacement(node uint32, n *twinNode) {
	away := n.away
	switch {
	case n.state == joining && len(w.blocks) == 0:
		n.state = up
		w.newLayout()
		w.followNodes()
	case n.state == down:
		n.state, n.away = up, false
		if away {
			w.startSweep(3, uint64(node))
		}
	}
}

// printState prints everything that can be read from the machine too.
func (w *twin) printState() string {
	var out strings.Builder
	for i := range someBlocks {
		hash := protocol.HashOf(fmt.Appendf(nil, "block%d", i))
		out.WriteString(w.printBlock(i, w.blocks[string(hash[:])]))
	}
	for i := range someNames {
		if o := w.objects[fmt.Sprintf("name%d", i)]; o != nil {
			fmt.Fprintf(&out, "name%d at 1.%d size %d asks for %d blocks %x\n", i, o.version, o.size, o.asked, strings.Join(o.blocks, ""))
		}
	}
	var versions []uint64
	for version := range w.jobs {
		versions = append(versions, version)
	}
	slices.Sort(versions)
	for _, version := range versions {
		j := w.jobs[version]
		fmt.Fprintf(&out, "job 1.%d cursor %d left %d\n", version, j.cursor, uint64(len(j.blocks))-j.cursor)
	}
	for _, id := range sortedKeys(w.sessions) {
		fmt.Fprintf(&out, "session %x highest %d lowest %d oldest 1.%d uses %d quiet %v opened 1.%d\n", id, w.sessions[id].highest, w.sessions[id].lowest, w.sessions[id].oldest, w.sessions[id].uses, w.sessions[id].quiet, w.sessions[id].opened)
	}
	w.printTrash(&out)
	w.printWork(&out)
	w.printJobsAndAudit(&out)
	w.printPlacement(&out)
	return out.String()
}

func (w *twin) printBlock(i int, b *twinBlock) string {
	if b == nil {
		return ""
	}
	phase := "live"
	if b.condemned {
		phase = "condemned"
	} else if b.refs == 0 {
		phase = "unreferenced"
	}
	out := fmt.Sprintf("block%d %s refs %d%v floor 1.%d", i, phase, b.refs, b.asked, b.floor)
	for node := range uint32(len(w.nodes)) {
		if u := b.copies[node+1]; u > 0 {
			out += fmt.Sprintf(" copy %d@1.%d trusted %v", node+1, u, w.isTrusted(node+1, u))
		}
	}
	for node := range uint32(len(w.nodes)) {
		if t := b.drops[node+1]; t > 0 {
			out += fmt.Sprintf(" drop %d@1.%d", node+1, t)
		}
	}
	return out + printPending(b.pending) + "\n"
}
