package state_test

import (
	"fmt"
	"math"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// reclamationVerbs returns functions that make the commands of reclamation. The words of a
// line are blocks, and its key=value pairs hold for all of them.
func (s *scenario) reclamationVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"condemn": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_Condemn{Condemn: &record.Condemn{Hashes: s.blocksNamed(a.words).Hashes}}}
		},
		"drop": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_Drop{Drop: &record.Drop{Items: s.parseItems(a, nil)}}}
		},
		"lost": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_Lost{Lost: &record.Lost{Items: s.parseItems(a, s.versionArgument(a, "u"))}}}
		},
		"deleted": s.buildDeleted,
		"reap": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_Reap{Reap: &record.Reap{Upto: s.versionArgument(a, "upto"), Hashes: s.blocksNamed(a.words).Hashes}}}
		},
		"remove": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{
				Node: uint32(a.number("node", 0)), AcceptLoss: a.text("loss") == "accepted", Answers: a.text("answers") == "yes", IfIncarnation: a.number("incarnation", 0),
			}}}
		},
		"clean": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_CleanNode{CleanNode: &record.CleanNode{
				Node: uint32(a.number("node", 0)), Cursor: s.blocksNamed(a.list("cursor")).Hashes, Count: uint32(a.number("count", state.MaxBatch)),
			}}}
		},
		"reindex": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_Reindex{Reindex: &record.Reindex{
				Cursor: s.blocksNamed(a.list("cursor")).Hashes, Count: uint32(a.number("count", state.MaxBatch)),
			}}}
		},
		"generation": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{
				Generation: uint32(a.number("start", 0)), PausedClasses: uint32(a.number("paused", 0)), ForgetAuthorities: a.text("authorities") == "forgotten",
			}}}
		},
		"inventory": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_InventoryTaken{InventoryTaken: &record.InventoryTaken{Node: uint32(a.number("node", 0)), Due: s.versionArgument(a, "due")}}}
		},
		"begin-backup": func(*arguments) *record.Command {
			return &record.Command{Body: &record.Command_BeginBackup{BeginBackup: &record.BeginBackup{}}}
		},
		"complete-backup": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_CompleteBackup{CompleteBackup: &record.CompleteBackup{Begun: s.versionArgument(a, "begun")}}}
		},
		"release-backup": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_ReleaseBackup{ReleaseBackup: &record.ReleaseBackup{IfVersion: s.versionArgument(a, "if")}}}
		},
		"postpone": s.buildPostpone,
		"retry":    s.buildRetryNow,
	}
}

func (s *scenario) parseItems(a *arguments, v *pb.Version) []*record.NodeBlock {
	var items []*record.NodeBlock
	node := uint32(a.number("node", 0))
	for _, name := range a.words {
		items = append(items, &record.NodeBlock{Hash: s.blocksNamed([]string{name}).Hashes, Node: node, Version: v})
	}
	return items
}

// buildDeleted reads node=N t=VERSION, and kept=VERSION for a file that the node has kept.
func (s *scenario) buildDeleted(a *arguments) *record.Command {
	q := &record.Deleted{}
	for _, order := range s.parseItems(a, s.versionArgument(a, "t")) {
		item := &record.DeletedItem{Order: order}
		if _, kept := a.get("kept"); kept {
			item.Kept = &pb.Ack{
				Hash: order.Hash, Node: order.Node, Incarnation: a.number("incarnation", s.incarnation(order.Node)),
				Ack: a.number("ack", 0), Version: s.versionArgument(a, "kept"), PlainSize: 100, StoredSize: 60,
			}
		}
		q.Items = append(q.Items, item)
	}
	return &record.Command{Body: &record.Command_Deleted{Deleted: q}}
}

func (s *scenario) buildPostpone(a *arguments) *record.Command {
	q := &record.Postpone{}
	like := record.PostponeItem{
		Class: uint32(a.number("class", 0)), Lane: uint32(a.number("lane", 0)), IfAttempts: uint32(a.number("attempts", 0)),
		DueUnixMs: int64(a.number("due", 0)), Cause: uint32(a.number("cause", 0)), Detail: a.text("detail"),
	}
	for _, name := range a.words {
		q.Items = append(q.Items, &record.PostponeItem{
			Class: like.Class, Lane: like.Lane, Hash: s.blocksNamed([]string{name}).Hashes,
			IfAttempts: like.IfAttempts, DueUnixMs: like.DueUnixMs, Cause: like.Cause, Detail: like.Detail,
		})
	}
	return &record.Command{Body: &record.Command_Postpone{Postpone: q}}
}

func (s *scenario) buildRetryNow(a *arguments) *record.Command {
	return &record.Command{Body: &record.Command_RetryNow{RetryNow: &record.RetryNow{
		Class: uint32(a.number("class", 0)), Hash: s.blocksNamed(a.words).Hashes, Limit: uint32(a.number("limit", 0)),
	}}}
}

// printSchedule prints the rows of the schedule. With now= it prints only those that are
// due.
func (s *scenario) printSchedule(a *arguments) string {
	now := int64(a.number("now", math.MaxInt64))
	out := ""
	for class := state.ClassRedundancy; class <= state.ClassSeal; class++ {
		lanes, err := state.ListLanes(s.m.table, class)
		s.requireNoError(err)
		for _, lane := range lanes {
			rows, err := state.ListDueWork(s.m.table, class, lane, now, state.Place{}, 1000)
			s.requireNoError(err)
			for _, w := range rows {
				out += s.printWork(w)
			}
		}
	}
	if out == "" {
		return "nothing\n"
	}
	return out
}

func (s *scenario) printWork(w state.DueWork) string {
	if w.Class >= state.ClassCode {
		return s.printStripeWork(w)
	}
	classes := []string{"", "redundancy", "move", "delete", "condemn", "reap", "scrub"}
	out := fmt.Sprintf("%s lane %d block %s", classes[w.Class], w.Lane, s.blockName(w.Hash[:]))
	if w.DueUnixMs != 0 {
		out += fmt.Sprintf(" due %d", w.DueUnixMs)
	}
	if w.Attempts != 0 {
		out += fmt.Sprintf(" failed %d %s %q", w.Attempts, protocol.Kind(w.Cause), w.Detail)
	}
	return out + "\n"
}

// printCritical prints for each node the blocks that would have too few copies without it.
func (s *scenario) printCritical(*arguments) string {
	nodes, err := state.Nodes(s.m.table)
	s.requireNoError(err)
	out := ""
	for i, n := range nodes {
		blocks, _, _, err := state.FindCriticalBlocks(s.m.table, uint32(i+1), protocol.Hash{}, 1000)
		s.requireNoError(err)
		var names []string
		for _, h := range blocks {
			names = append(names, s.blockName(h[:]))
		}
		out += fmt.Sprintf("node %d: %d [%s]\n", i+1, n.CriticalBlocks, strings.Join(names, " "))
	}
	return out
}

func (s *scenario) printLowWater(*arguments) string {
	w, err := state.ReadLowWater(s.m.table)
	s.requireNoError(err)
	out := fmt.Sprintf("%s of %d open", w.Lowest, w.Open)
	if w.Uploading > 0 {
		out += fmt.Sprintf(", %s of %d uploading", w.OfUploading, w.Uploading)
	}
	return out + "\n"
}

// printServing prints whether the state serves requests, or was found to be rolled back.
func (s *scenario) printServing(*arguments) string {
	if err := state.CheckServing(s.m.table); err != nil {
		return printError(err)
	}
	return "yes\n"
}

// printCleaning prints how far removed nodes were deleted from the records of blocks.
func (s *scenario) printCleaning(*arguments) string {
	nodes, err := state.Nodes(s.m.table)
	s.requireNoError(err)
	out := ""
	for i, n := range nodes {
		switch {
		case n.State != pb.NodeState_NODE_STATE_REMOVED:
		case n.Cleaned:
			out += fmt.Sprintf("node %d is cleaned\n", i+1)
		default:
			out += fmt.Sprintf("node %d is cleaned up to [%s]\n", i+1, s.blockNames(n.CleanCursor))
		}
	}
	return out
}

// printWanted prints the nodes on which the layout wants a block.
func (s *scenario) printWanted(a *arguments) string {
	i, err := state.BlockInfo(s.m.table, &pb.BlockInfoRequest{Hash: s.blocksNamed(a.words).Hashes})
	s.requireNoError(err)
	return fmt.Sprintln(i.Wanted)
}

// setClock sets the proposer's wall clock.
func (s *scenario) setClock(a *arguments) string {
	_, err := fmt.Sscan(a.word(0), &s.now)
	s.requireNoError(err)
	return ""
}

// backUpTable saves the table, and restoreTable restores it, with the index of the last
// entry.
func (s *scenario) backUpTable(*arguments) string {
	s.saved = copyRows(s)
	return ""
}

func (s *scenario) restoreTable(*arguments) string {
	memory := table.NewMemory()
	s.requireNoError(memory.Write(s.saved))
	s.m.table = memory
	s.reopen()
	s.m.index, _ = s.m.Applied()
	return ""
}

func copyRows(s *scenario) (rows []state.Mutation) {
	s.requireNoError(s.m.table.Scan([]byte{0}, nil, func(key, value []byte) bool {
		rows = append(rows, state.Mutation{Key: append([]byte(nil), key...), Value: append([]byte(nil), value...)})
		return true
	}))
	return rows
}

// reopen opens the machine again on the same table.
func (s *scenario) reopen() {
	open := s.open
	if open == nil {
		open = state.Open
	}
	var err error
	s.m.Machine, err = open(s.m.table)
	s.requireNoError(err)
}

func (s *scenario) writeRow(key []byte, row interface{ MarshalVT() ([]byte, error) }) {
	value, err := row.MarshalVT()
	s.requireNoError(err)
	s.requireNoError(s.m.table.Write([]state.Mutation{{Key: key, Value: value}}))
}

// printLayout prints for each node in how many partitions it is one of the first R. It also
// reports partitions that use a zone twice although there are enough zones.
func (s *scenario) printLayout(*arguments) string {
	l, err := state.Layout(s.m.table)
	s.requireNoError(err)
	last := 0
	for _, n := range l.Nodes {
		last = max(last, int(n.Node))
	}
	zones := make([]string, last+1)
	distinct := map[string]bool{}
	for _, n := range l.Nodes {
		zones[n.Node] = n.Zone
		distinct[n.Zone] = true
	}
	counts := make([]int, last+1)
	shared := 0
	for at := 0; at < len(l.Table); at += int(l.Width) {
		seen := map[string]bool{}
		wanted := l.Table[at : at+int(min(l.Width, l.Redundancy))]
		for _, node := range wanted {
			counts[node]++
			seen[zones[node]] = true
		}
		if len(seen) < min(len(wanted), len(distinct)) {
			shared++
		}
	}
	return fmt.Sprintf("layout %d width %d wanted %v partitions that waste a zone %d\n", l.LayoutVersion, l.Width, counts[1:], shared)
}

func (s *scenario) printStatus(*arguments) string {
	st, err := state.Status(s.m.table)
	s.requireNoError(err)
	out := fmt.Sprintf("version %s index %d term %d R %d Q %d W %s F %s\n", versionText(st.Version), st.AppliedIndex, st.Term, st.Redundancy, st.Quorum, versionText(st.Watermark), versionText(st.FirstOfGeneration))
	for _, m := range st.Members {
		out += fmt.Sprintf("member %s %s\n", m.Id, m.ClientAddress)
	}
	return out
}
