package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// diskWait is how long a node's page waits for the list of its disks.
const diskWait = time.Second

// node is a node as the pages show it.
type node struct {
	report.Node
	wire *pb.BlockNode
	// Mark is the state to display: State, or "silent" (unreachable) as soon as the node misses pings. State itself
	// changes to "down" only much later.
	Mark string
	// Tone and Label are the severity and the text to display.
	Tone, Label string
	// IsMeasured says that UsedBytes and FreeBytes are known.
	IsMeasured bool
	// MachineName and Folders are set by folderCache.locate. Either is empty if it is unknown.
	MachineName, Folders string
}

func describeNode(n report.Node, wire *pb.BlockNode, isObserved bool) node {
	d := node{Node: n, wire: wire, Mark: n.State, Label: capitalize(n.StateText()), IsMeasured: isObserved && n.Answers && n.UsedBytes+n.FreeBytes > 0}
	isSilent := isObserved && !n.Answers
	switch {
	case n.State == "removed", n.State == "drained":
	case n.State == "maintenance":
		d.Tone = "warn"
	case isSilent:
		d.Mark, d.Tone, d.Label = "silent", "bad", "No response"
		if n.State != "up" && n.State != "down" {
			d.Label += ", " + n.State
		}
	case n.State == "down":
		d.Tone = "bad"
	case n.State == "draining", n.State == "joining":
		d.Tone = "info"
	case n.BadDisks > 0:
		d.Tone, d.Label = "bad", text.Count(uint64(n.BadDisks), "bad disk")
	case n.Full, n.Suspect:
		d.Tone = "warn"
	case isObserved:
		d.Tone = "ok"
	}
	return d
}

func capitalize(word string) string {
	if word == "" {
		return ""
	}
	return strings.ToUpper(word[:1]) + word[1:]
}

// ID returns the node's number.
func (n node) ID() uint32 { return n.Node.Node }

// URL returns the address of the node's page.
func (n node) URL() string { return nodeURL(n.ID()) }

func nodeURL(id uint32) string { return fmt.Sprint("/cluster/nodes/", id) }

// Room returns the node's capacity in bytes, excluding the space used by other files on its disks.
func (n node) Room() uint64 { return n.UsedBytes + n.FreeBytes }

// WhySilent returns the leader's diagnosis of why the node is unreachable, with a remedy.
func (n node) WhySilent() string { return n.wire.GetWhySilent() }

// CanDrain reports whether the layout gives blocks to the node.
func (n node) CanDrain() bool {
	return n.State == "up" || n.State == "down" || n.State == "maintenance"
}

// IsLeaving reports whether a drain of the node can be canceled.
func (n node) IsLeaving() bool { return n.State == "draining" || n.State == "drained" }

// tones lists the severities, the worst first.
var tones = []string{"bad", "warn", "info", "", "ok"}

func compareTones(a, b string) int { return slices.Index(tones, a) - slices.Index(tones, b) }

func listUnusual(nodes []node) []node {
	unusual := slices.DeleteFunc(slices.Clone(nodes), func(n node) bool { return n.Label == "Up" })
	slices.SortStableFunc(unusual, func(a, b node) int { return compareTones(a.Tone, b.Tone) })
	return unusual
}

type nodeView struct {
	node
	IsLeader bool
	Machine  *machine
	// Work lists the node's background tasks: its drain and its scrub.
	Work  []task
	Disks []report.Disk
	// NoDisks says why the node has not listed its disks.
	NoDisks string
}

func (c *folderCache) showNode(r *web.Request) error {
	id, err := report.ParseNode(r.PathValue("node"))
	if err != nil {
		return err
	}
	f, err := readFacts(r, true)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(f.Nodes, func(n node) bool { return n.ID() == id })
	if at < 0 {
		return report.NoSuchNode(id)
	}
	v := nodeView{IsLeader: f.IsLeader, Work: listWorkOf(f.Nodes[at], f.Jobs, time.Now())}
	for _, m := range findMachines(f) {
		if slices.ContainsFunc(m.Nodes, func(o node) bool { return o.ID() == id }) {
			v.Machine = m
		}
	}
	if canListDisks(r, f.Nodes[at]) {
		ctx, cancel := context.WithTimeout(r.Context(), diskWait)
		defer cancel()
		if v.Disks, err = c.readDisks(ctx, r, f.Nodes[at]); err != nil {
			v.NoDisks = err.Error()
		}
	}
	for i, d := range v.Disks {
		v.Disks[i].Path = v.Machine.nameFolder(d.Path)
	}
	c.locate(f)
	v.node = f.Nodes[at]
	page := newPage(fmt.Sprint("Node ", id), v)
	page.Lead = v.Place()
	return r.Render("node.html", page)
}

// removeNode never accepts data loss. That is left to the command, which lists the affected blocks.
func removeNode(r *web.Request) error {
	id, err := report.ParseNode(r.PathValue("node"))
	if err != nil {
		return err
	}
	if err := r.Admin.Remove(r.Context(), id, false); err != nil {
		return err
	}
	return r.Done(nodeURL(id), fmt.Sprint("Removed node ", id))
}
