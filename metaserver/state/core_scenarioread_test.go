package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// readVerbs returns functions that print a part of the table, or prepare something for
// later lines.
func (s *scenario) readVerbs() map[string]func(*arguments) string {
	return map[string]func(*arguments) string{
		"entry": func(*arguments) string { s.gather = true; return "" },
		"apply": s.applyHeld,
		"raw":   s.applyRaw,
		"block": s.printBlock,
		"object": func(a *arguments) string {
			return s.printLookup(&pb.LookupRequest{Bucket: parseBucket(a), Name: a.word(0), StatOnly: true})
		},
		"lookup": func(a *arguments) string {
			q := &pb.LookupRequest{Bucket: parseBucket(a), Name: a.word(0), Offset: a.number("offset", 0), Length: a.number("length", 0), At: s.parseAt(a)}
			if _, given := a.get("if"); given {
				q.IfVersion = s.versionArgument(a, "if")
			}
			return s.printLookup(q)
		},
		"list":     s.printList,
		"prepare":  s.printPrepare,
		"counters": s.printCounters,
		"jobs":     s.printJobs,
		"sessions": s.printSessions,
		"nodes":    s.printNodes,
		"layout":   s.printLayout,
		"status":   s.printStatus,
		"schedule": s.printSchedule,
		"wanted":   s.printWanted,
		"cleaning": s.printCleaning,
		"critical": s.printCritical,
		"lowwater": s.printLowWater,
		"serving":  s.printServing,
		"clock":    s.setClock,
		"led":      s.setLeadership,
		"prefixes": s.printPrefixJobs,
		"audit":    s.printAuditPage,
		"as":       func(a *arguments) string { s.request = a.word(0); return "" },
		"backup":   s.backUpTable,
		"restore":  s.restoreTable,
	}
}

// setLeadership reads `led MS term=TERM`: from now on, the proposer has led for so long.
func (s *scenario) setLeadership(a *arguments) string {
	s.led, s.term = 0, a.number("term", 1)
	if _, err := fmt.Sscanf(a.word(0), "%d", &s.led); err != nil {
		s.m.tb.Fatal(err)
	}
	return ""
}

func (s *scenario) requireNoError(err error) {
	s.m.tb.Helper()
	if err != nil {
		s.m.tb.Fatal(err)
	}
}

func (s *scenario) applyHeld(*arguments) string {
	results := s.m.apply(s.held...)
	s.held, s.gather = nil, false
	var out strings.Builder
	for _, r := range results {
		out.WriteString(s.printResult(r))
	}
	return out.String()
}

// applyRaw applies bytes that are not a valid entry.
func (s *scenario) applyRaw(a *arguments) string {
	s.m.index++
	results, err := s.m.Apply(s.m.index, 1, []byte(a.word(0)))
	s.requireNoError(err)
	s.m.check()
	return s.printResult(results[0])
}

func versionText(p *pb.Version) string {
	return protocol.Version{Generation: p.GetGeneration(), Counter: p.GetCounter()}.String()
}

// blockName returns the name of a block in this scenario.
func (s *scenario) blockName(hash []byte) string {
	for _, b := range s.blocks {
		if h := protocol.HashOf([]byte(b)); string(h[:]) == string(hash) {
			return b
		}
	}
	return fmt.Sprintf("%x", hash[:4])
}

func (s *scenario) blockNames(packed []byte) string {
	var out []string
	for ; len(packed) > 0; packed = packed[protocol.HashSize:] {
		out = append(out, s.blockName(packed[:protocol.HashSize]))
	}
	return strings.Join(out, ",")
}

func (s *scenario) printResult(r *record.Result) string {
	out := "ok " + versionText(r.Version)
	if r.Kind != 0 {
		out = protocol.Kind(r.Kind).String() + " " + versionText(r.Version)
	}
	switch body := r.Body.(type) {
	case *record.Result_Commit:
		if body.Commit.Replaced {
			out += " replaced " + versionText(body.Commit.ReplacedVersion)
		}
		if len(body.Commit.Refused) > 0 {
			out += " refused " + s.blockNames(body.Commit.Refused)
		}
	case *record.Result_Delete:
		for _, k := range body.Delete.Kinds {
			out += " " + protocol.Kind(k).String()
		}
		out += printTrashDue(body.Delete.TrashDueUnixMs) + printLocked(body.Delete.Locked)
	case *record.Result_Undelete:
		out += printUndeleted(body.Undelete)
	case *record.Result_EmptyTrash:
		out += fmt.Sprintf(" applied %d ignored %d bytes %d", body.EmptyTrash.Applied, body.EmptyTrash.Ignored, body.EmptyTrash.Bytes)
		if body.EmptyTrash.Next != "" {
			out += " next " + body.EmptyTrash.Next
		}
	case *record.Result_Expire:
		for _, action := range body.Expire.Actions {
			out += " " + actionWord(action)
		}
	case *record.Result_Register:
		out += fmt.Sprintf(" node %d incarnation %d", body.Register.Node, body.Register.Incarnation)
		if body.Register.InventoryDue {
			out += " inventory due"
		}
	case *record.Result_Copied:
		out += fmt.Sprintf(" counted %d", body.Copied.Counted)
	case *record.Result_Unreference:
		out += fmt.Sprintf(" applied %d stale %d", body.Unreference.Applied, body.Unreference.Stale)
	case *record.Result_PrefixStep:
		out += printPrefixStep(body.PrefixStep)
	case *record.Result_Effect:
		out += fmt.Sprintf(" applied %d ignored %d", body.Effect.Applied, body.Effect.Ignored)
	case *record.Result_Digest:
		s.lastMark = body.Digest
		out += " mark " + versionText(body.Digest.Mark)
	}
	if r.Kind != 0 && strings.HasPrefix(r.Detail, "the stored result") {
		out += " (as before)"
	}
	return out + "\n"
}

func (s *scenario) printBlock(a *arguments) string {
	h := protocol.HashOf([]byte(a.word(0)))
	i, err := state.BlockInfo(s.m.table, &pb.BlockInfoRequest{Hash: h[:]})
	s.requireNoError(err)
	out := fmt.Sprintf("%s refs %d%s floor %s", i.Phase, i.References, printRedundancies(i), versionText(i.Floor))
	return out + s.printCopies("copies", i.Copies) + s.printCopies("drops", i.Drops) + printPending(i.Pending) + "\n"
}

// printRedundancies prints the redundancies that references ask for, and R. It prints
// nothing if all references ask for the cluster's redundancy.
func printRedundancies(i *pb.BlockInfoAnswer) (out string) {
	for r, count := range i.ReferencesByRedundancy {
		if count > 0 {
			out += fmt.Sprintf(" %dx%d", count, r)
		}
	}
	if out == "" {
		return ""
	}
	return fmt.Sprintf(" (%s) of redundancy %d", out[1:], i.Redundancy)
}

func printPending(nodes []uint32) string {
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf(" pending %v", nodes)
}

func (s *scenario) printCopies(what string, copies []*pb.BlockCopy) string {
	if len(copies) == 0 {
		return ""
	}
	out := " " + what
	for _, c := range copies {
		out += fmt.Sprintf(" %d@%s", c.Node, versionText(c.Version))
		if !c.Trusted {
			out += "(suspect)"
		}
	}
	return out
}

func printError(err error) string {
	return protocol.KindOf(err).String() + "\n"
}

func (s *scenario) printLookup(q *pb.LookupRequest) string {
	answer, err := state.LookupObject(s.m.table, q)
	if err != nil {
		return printError(err)
	}
	o := answer.Object
	out := fmt.Sprintf("%s size %d at %s", o.Name, o.Size, versionText(o.Version))
	if q.StatOnly {
		return out + fmt.Sprintf(" blocks %d\n", o.BlockCount)
	}
	if len(answer.Inline) > 0 {
		return out + fmt.Sprintf(" inline %q\n", answer.Inline)
	}
	out += fmt.Sprintf(" from %d: %s", answer.FirstOffset, s.blockNames(answer.Blocks.GetHashes()))
	for _, c := range answer.Copies {
		out += fmt.Sprintf(" %d:%d", c.Block, c.Node)
		if c.StandIn {
			out += "(stand-in)"
		} else if !c.Trusted {
			out += "(suspect)"
		}
	}
	if answer.More {
		out += " more"
	}
	return out + "\n"
}

func (s *scenario) printList(a *arguments) string {
	q := &pb.ListRequest{Prefix: a.text("prefix"), Delimiter: a.text("delimiter"), After: a.text("after"), Limit: uint32(a.number("limit", 0)), At: s.parseAt(a)}
	if len(a.words) > 0 {
		q.Bucket = a.word(0)
	}
	answer, err := state.ListObjects(s.m.table, q)
	if err != nil {
		return printError(err)
	}
	out := ""
	for _, p := range answer.Prefixes {
		out += "prefix " + p + "\n"
	}
	for _, o := range answer.Objects {
		out += fmt.Sprintf("object %s %d bytes at %s\n", o.Name, o.Size, versionText(o.Version))
	}
	if answer.Next != "" {
		out += "next " + answer.Next + "\n"
	}
	if out == "" {
		return "nothing\n"
	}
	return out
}

func (s *scenario) printPrepare(a *arguments) string {
	answer, err := state.Prepare(s.m.table, &pb.PrepareRequest{Hashes: s.blocksNamed(a.words).Hashes})
	s.requireNoError(err)
	out := versionText(answer.Version)
	for i, live := range answer.Live {
		out += fmt.Sprintf(" %s:%v", a.words[i], live)
	}
	return out + "\n"
}

// printCounters prints the counters that are not zero.
func (s *scenario) printCounters(*arguments) string {
	status, err := state.Status(s.m.table)
	s.requireNoError(err)
	byCopies := fmt.Sprintf(" referenced by copies %v\n", status.Counters.ReferencedByCopies)
	if asked := status.Counters.ReferencesByRedundancy; asked[0] < status.Counters.References {
		byCopies = fmt.Sprintf(" asking for %v%s", asked, byCopies)
	}
	status.Counters.ReferencesByRedundancy = nil
	status.Counters.ReferencedByCopies = nil
	// The audit log has a command of its own, and its counters change with every command.
	status.Counters.AuditRows, status.Counters.AuditBytes = 0, 0
	return strings.Join(strings.Fields(fmt.Sprint(status.Counters)), " ") + byCopies
}

func (s *scenario) printJobs(*arguments) string {
	jobs, err := state.ListUnreferenceJobs(s.m.table, 100)
	s.requireNoError(err)
	out := ""
	for _, j := range jobs {
		out += fmt.Sprintf("job %s cursor %d left %d\n", j.Job, j.Cursor, j.Left)
	}
	if out == "" {
		return "none\n"
	}
	return out
}

func (s *scenario) printSessions(*arguments) string {
	sessions, err := state.Sessions(s.m.table, protocol.ID{}, 100)
	s.requireNoError(err)
	out := fmt.Sprintf("%d open", len(sessions))
	for _, i := range sessions {
		out += fmt.Sprintf(", highest %d window from %d", i.Highest, i.LowestUnacked)
	}
	return out + "\n"
}

func (s *scenario) printNodes(*arguments) string {
	status, err := state.Status(s.m.table)
	s.requireNoError(err)
	out := ""
	for _, n := range status.Nodes {
		out += fmt.Sprintf("node %d %s incarnation %d capacity %d zone %q suspect %v\n", n.Node, n.Address, n.Incarnation, n.CapacityBytes, n.Zone, n.Suspect)
	}
	return out
}
