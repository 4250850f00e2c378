package state_test

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// generator makes random commands about a few names, blocks, nodes, sessions and uploads,
// so that the commands affect each other. Their versions, incarnations and sequence numbers
// are mostly valid.
type generator struct {
	// draw returns a number below n.
	draw func(n int) int
	m    *machine
	// next is the next unused sequence number of each session.
	next map[string]uint64
	// incarnation is each node's incarnation, from its last answer.
	incarnation map[uint32]uint64
	starts      uint32
	// pages and size of each upload count the appends that have succeeded.
	pages, size map[string]int
	// accepted counts the successful commits.
	accepted int
	// identities counts the nodes that have ever joined, members those that were not
	// removed.
	identities, members uint32
	// withoutCopyPrefix leaves out the jobs that copy or move a prefix.
	withoutCopyPrefix bool
	// storedSize replaces the 60 bytes of each block.
	storedSize uint32
}

const (
	someBlocks   = 6
	someNames    = 5
	someNodes    = 4
	someSessions = 3
	someUploads  = 4
)

func newGenerator(m *machine, draw func(int) int) *generator {
	g := &generator{draw: draw, m: m, next: map[string]uint64{}, incarnation: map[uint32]uint64{}, pages: map[string]int{}, size: map[string]int{}}
	for n := range uint32(someNodes) {
		g.incarnation[n+1] = 1
	}
	g.identities, g.members = someNodes, someNodes
	return g
}

func (g *generator) chance(percent int) bool { return g.draw(100) < percent }

func (g *generator) anyName(kind string, n int) string { return fmt.Sprintf("%s%d", kind, g.draw(n)) }

// anyCommand returns a random command of any kind.
func (g *generator) anyCommand() *record.Command { return g.withAnyTime(g.anyUntimedCommand()) }

func (g *generator) withAnyTime(c *record.Command) *record.Command {
	c.NowUnixMs = int64(g.draw(100))
	if c.LedMs = 10*g.m.index + uint64(g.draw(30)); !g.chance(3) {
		c.LedTerm = 1
	}
	return c
}

func (g *generator) anyUntimedCommand() *record.Command {
	if !g.withoutCopyPrefix && g.chance(12) {
		return g.anyCopyPrefixCommand()
	}
	switch g.draw(40) {
	case 0:
		return openSessionCommand(g.anyName("session", someSessions))
	case 1:
		return g.anyCloseSession()
	case 2:
		return &record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{
			Call: g.anyCall(100), Upload: idOf(g.anyName("upload", someUploads)), Bucket: []string{"random", "random", "random", "other"}[g.draw(4)],
		}}}
	case 3, 4:
		return g.anyAppendUpload()
	case 22, 23:
		return g.anyCopyPage()
	case 5:
		return &record.Command{Body: &record.Command_AbortUpload{AbortUpload: &pb.UploadAbortRequest{
			Call: g.anyCall(50), Upload: idOf(g.anyName("upload", someUploads)),
		}}}
	case 6:
		return g.anyDelete()
	case 7, 8, 9:
		return g.anyUnreference()
	case 10:
		return g.anyCopied()
	case 11:
		return g.anyRegister()
	case 12, 13, 14, 15, 16, 17, 18, 19, 20, 21:
		return g.anyReclamationCommand()
	case 26, 27, 28:
		return g.anyTrashCommand()
	case 29, 30, 31, 32:
		return g.anyPrefixCommand()
	case 33, 34, 35, 36, 37, 38:
		return g.anyPlacementCommand()
	case 39:
		return &record.Command{Body: &record.Command_Tick{Tick: &record.Tick{}}}
	}
	return g.anyCommit()
}

func (g *generator) anyCloseSession() *record.Command {
	return &record.Command{Body: &record.Command_CloseSession{CloseSession: &record.CloseSession{
		Session: idOf(g.anyName("session", someSessions)), Expire: g.chance(70), IfHighest: uint64(g.draw(8)),
	}}}
}

// anyCall returns a session's call with this probability, and nil otherwise. Mostly it has
// the next sequence number, but sometimes an old one, one far ahead or an invalid one.
func (g *generator) anyCall(percent int) *pb.Call {
	if !g.chance(percent) {
		return nil
	}
	session := g.anyName("session", someSessions)
	g.next[session]++
	sequence := g.next[session]
	lowest := uint64(0)
	switch g.draw(10) {
	case 0:
		sequence = uint64(1 + g.draw(int(sequence)))
	case 1:
		sequence += uint64(g.draw(100))
		if g.chance(90) {
			sequence = g.next[session]
		}
	case 2, 3, 4:
		lowest = sequence - uint64(g.draw(int(min(sequence, 4))))
	}
	c := g.m.sessionCall(session, sequence, lowest)
	if g.chance(5) {
		// This may name another opening of the session.
		c.Opened.Counter = uint64(1 + g.draw(40))
	}
	c.NoneUploading = g.chance(50)
	return c
}

func (g *generator) anyBlocks() *pb.Blocks {
	texts := make([]string, 1+g.draw(4))
	for i := range texts {
		texts[i] = g.anyName("block", someBlocks)
	}
	blocks := blocksOf(texts...)
	if g.storedSize > 0 {
		blocks.StoredSizes = slices.Repeat([]uint32{g.storedSize}, len(texts))
	}
	return blocks
}

func (g *generator) anyClaims(blocks *pb.Blocks) []*pb.Claim {
	var out []*pb.Claim
	for i := range blocks.PlainSizes {
		for range g.draw(4) {
			out = append(out, g.anyClaim(uint32(i)))
		}
	}
	return out
}

func (g *generator) anyClaim(block uint32) *pb.Claim {
	node := uint32(1 + g.draw(len(g.incarnation)+1))
	c := &pb.Claim{Block: block, Node: node, Incarnation: g.incarnation[node], Generation: 1, Counter: g.m.Version().Counter, Ack: uint64(g.draw(50))}
	switch g.draw(12) {
	case 0:
		c.Incarnation--
	case 1:
		c.Counter += 1 + uint64(g.draw(3))
	case 2:
		c.Generation = uint32(2 * g.draw(2))
	case 3:
		c.Disk = 1
	case 4, 5, 6:
		c.Counter -= min(c.Counter, uint64(g.draw(30)))
	}
	return c
}

func (g *generator) anyPrecondition() *pb.Precondition {
	switch g.draw(6) {
	case 0:
		return &pb.Precondition{Kind: pb.Precondition_IF_ABSENT}
	case 1:
		back := min(g.m.Version().Counter-1, uint64(g.draw(8)))
		return &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: &pb.Version{Generation: 1, Counter: g.m.Version().Counter - back}}
	}
	return nil
}

func (g *generator) anyCommit() *record.Command {
	q := &pb.CommitRequest{Call: g.anyCall(60), Bucket: "random", Name: g.anyName("name", someNames), Precondition: g.anyPrecondition()}
	switch g.draw(8) {
	case 0:
		q.Inline = []byte("inline bytes")
		q.Size = uint64(len(q.Inline))
	case 1, 2:
		q.Upload = idOf(g.anyName("upload", someUploads))
		q.Size = uint64(g.size[string(q.Upload)])
		if g.chance(10) {
			q.Size += 100
		}
	default:
		q.Blocks = g.anyBlocks()
		q.Claims = g.anyClaims(q.Blocks)
		q.Size = 100 * uint64(len(q.Blocks.PlainSizes))
	}
	if g.chance(15) {
		q.Removes = g.anyRemoved(q)
	}
	return commitCommand(q)
}

func (g *generator) anyAppendUpload() *record.Command {
	q := &pb.UploadAppendRequest{Call: g.anyCall(50), Upload: idOf(g.anyName("upload", someUploads)), Blocks: g.anyBlocks()}
	q.Page = uint32(g.pages[string(q.Upload)])
	if g.chance(10) {
		q.Page = uint32(g.draw(3))
	}
	q.Claims = g.anyClaims(q.Blocks)
	return &record.Command{Body: &record.Command_AppendUpload{AppendUpload: q}}
}

func (g *generator) anyDelete() *record.Command {
	q := &pb.DeleteRequest{Call: g.anyCall(60), Bucket: "random"}
	for range 1 + g.draw(3) {
		item := &pb.DeleteItem{Name: g.anyName("name", someNames), Precondition: g.anyPrecondition()}
		if item.Precondition.GetKind() == pb.Precondition_IF_ABSENT {
			item.Precondition = nil
		}
		q.Items = append(q.Items, item)
	}
	return &record.Command{Body: &record.Command_Delete{Delete: q}}
}

// anyUnreference returns steps for existing jobs, sometimes with an old cursor.
func (g *generator) anyUnreference() *record.Command {
	jobs, err := state.ListUnreferenceJobs(g.m.table, 20)
	if err != nil {
		g.m.tb.Fatal(err)
	}
	q := &record.Unreference{Steps: []*record.UnreferenceStep{{Job: &pb.Version{Generation: 1, Counter: 1}, Count: 1}}}
	for range 1 + g.draw(3) {
		if len(jobs) == 0 {
			break
		}
		job := jobs[g.draw(len(jobs))]
		step := &record.UnreferenceStep{Job: versionPB(job.Job), Cursor: job.Cursor, Count: uint32(1 + g.draw(5))}
		if g.chance(10) {
			step.Cursor = uint64(g.draw(4))
		}
		q.Steps = append(q.Steps, step)
	}
	return &record.Command{Body: &record.Command_Unreference{Unreference: q}}
}

func (g *generator) anyCopied() *record.Command {
	blocks := g.anyBlocks()
	return &record.Command{Body: &record.Command_Copied{Copied: &pb.ClaimsRequest{Blocks: blocks, Claims: g.anyClaims(blocks)}}}
}

func (g *generator) anyRegister() *record.Command {
	node := uint32(1 + g.draw(int(g.identities)))
	if g.members < someNodes+2 && g.chance(20) {
		node = g.identities + 1
	}
	if g.chance(70) {
		g.starts++
	}
	c := registerCommand(node, 1+min(g.starts, 200))
	c.GetRegister().Disks[0].Acks = uint64(g.draw(60))
	if g.chance(10) {
		c.GetRegister().HighestSeen = versionPB(protocol.Version{Generation: 1, Counter: g.m.Version().Counter - uint64(g.draw(2))})
	}
	return c
}

// learnResult records what the generator needs from a result.
func (g *generator) learnResult(c *record.Command, r *record.Result) {
	if r.Kind != 0 {
		return
	}
	switch body := c.Body.(type) {
	case *record.Command_Commit:
		g.accepted++
	case *record.Command_RemoveNode:
		g.members = uint32(len(g.findNodes(func(n *record.Node) bool { return n.State != pb.NodeState_NODE_STATE_REMOVED })))
	case *record.Command_Register:
		if string(body.Register.Identity) == string(numberedID("node", g.identities+1)) {
			g.identities++
			g.members++
		}
		g.incarnation[r.GetRegister().Node] = r.GetRegister().Incarnation
	case *record.Command_CloseSession:
		for i := range someSessions {
			if name := fmt.Sprintf("session%d", i); string(idOf(name)) == string(body.CloseSession.Session) {
				g.next[name] = 0
			}
		}
	case *record.Command_CreateUpload:
		g.pages[string(body.CreateUpload.Upload)], g.size[string(body.CreateUpload.Upload)] = 0, 0
	case *record.Command_CopyPage:
		g.pages[string(body.CopyPage.Upload)]++
		for _, s := range body.CopyPage.Sources {
			g.size[string(body.CopyPage.Upload)] += 100 * int(s.Blocks)
		}
	case *record.Command_AppendUpload:
		g.pages[string(body.AppendUpload.Upload)]++
		g.size[string(body.AppendUpload.Upload)] += 100 * len(body.AppendUpload.Blocks.PlainSizes)
	}
}
