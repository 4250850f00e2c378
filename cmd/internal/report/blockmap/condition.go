package blockmap

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/report"
)

// Block is what the leader knows about a block, and where it is in an object.
type Block struct {
	report.Explanation
	Offset uint64
}

// Mark is the state of one block on one node. Class is one word, for JSON and CSS.
type Mark struct{ Class, Text string }

// These are the marks.
var (
	MarkCopy      = Mark{"good", "Copy"}
	MarkSilent    = Mark{"silent", "Copy on a node that does not respond"}
	MarkUntrusted = Mark{"untrusted", "Copy that is not trusted"}
	MarkWanted    = Mark{"wanted", "Copy to be made"}
	MarkSurplus   = Mark{"surplus", "File to be deleted"}
	AllMarks      = []Mark{MarkCopy, MarkSilent, MarkUntrusted, MarkWanted, MarkSurplus}
)

// Marks returns the display state of the block on each node that has it or should have it.
func (b Block) Marks() map[uint32]Mark {
	marks := map[uint32]Mark{}
	for _, node := range b.Pending {
		marks[node] = MarkSurplus
	}
	for _, drop := range b.Drops {
		marks[drop.Node] = MarkSurplus
	}
	if b.Phase == "live" {
		for _, node := range b.Wanted {
			marks[node] = MarkWanted
		}
	}
	for _, c := range b.Copies {
		marks[c.Node] = b.markOf(c)
	}
	return marks
}

func (b Block) markOf(c report.Copy) Mark {
	switch {
	case slices.Contains(b.SilentNodes, c.Node):
		return MarkSilent
	case !c.Trusted:
		return MarkUntrusted
	}
	return MarkCopy
}

// GoodCopies counts the block's replicas that are on reachable nodes and are not suspected of being missing or damaged.
func (b Block) GoodCopies() (n uint32) {
	for _, c := range b.Copies {
		if b.markOf(c) == MarkCopy {
			n++
		}
	}
	return n
}

// Tone is "bad" if GoodStrength is 0, "warn" if the block has too little redundancy, "info" while other work on it is
// pending, and otherwise "ok".
func (b Block) Tone() string {
	switch good := b.GoodStrength(); {
	case b.Phase != "live":
		return "info"
	case b.References == 0 && len(b.Stripes) > 0 && !b.IsCoded(): // parity that may not be made yet
		return "info"
	case good == 0:
		return "bad"
	case good < b.WantedStrength():
		return "warn"
	case b.Waits() != "":
		return "info"
	}
	return "ok"
}

// Waits describes what the block's pending work is waiting for, or returns "". It also lists briefly unreachable nodes
// with a copy: the leader schedules no repair for those yet, but an operator wants to know.
func (b Block) Waits() string {
	var reasons []string
	for _, node := range b.silentHolders() {
		reasons = append(reasons, fmt.Sprintf("node %d does not respond", node))
	}
	if !strings.HasPrefix(b.WaitsFor, "nothing:") {
		reasons = append(reasons, b.WaitsFor)
	}
	return strings.Join(reasons, "; ")
}

// conditions names the tones of blocks.
var conditions = map[string]string{"ok": "ok", "info": "waiting", "warn": "degraded", "bad": "unreadable"}

// Summary counts blocks by their tones. Its zero value has none.
type Summary struct {
	blocks  uint64
	tones   map[string]uint64
	isCoded bool
}

// Add counts a block.
func (s *Summary) Add(b Block) {
	if s.tones == nil {
		s.tones = map[string]uint64{}
	}
	s.blocks++
	s.tones[b.Tone()]++
	s.isCoded = s.isCoded || b.IsCoded()
}

// Condition is that of the worst block, as in Placement.
func (s Summary) Condition() string { return conditions[s.Verdict("").Tone] }

// Verdict is the health of some blocks in one sentence.
type Verdict struct{ Tone, Icon, Text string }

// Verdict describes the health of the worst block. where is "" if the blocks are the whole object.
func (s Summary) Verdict(where string) Verdict {
	parts, unreadable := "copies", "No trusted copy is reachable"
	if s.isCoded {
		parts, unreadable = "copies or shards", "No trusted copy is reachable, and too few shards are left to reconstruct the data"
	}
	say := func(tone, icon, text string) Verdict {
		if s.blocks > 1 {
			text = fmt.Sprintf("%s: %d of the %d blocks%s", text, s.tones[tone], s.blocks, where)
		}
		return Verdict{tone, icon, text + "."}
	}
	switch {
	case s.tones["bad"] > 0:
		return say("bad", "error", unreadable)
	case s.tones["warn"] > 0:
		return say("warn", "alert", "Readable, but with too few good "+parts)
	case s.tones["info"] > 0:
		return say("info", "info", "Waiting for background work")
	case s.blocks == 1:
		return Verdict{"ok", "check", "The block" + where + " has all its " + parts + ", and has no pending work."}
	}
	return Verdict{"ok", "check", "Every block" + where + " has all its " + parts + ", and has no pending work."}
}
