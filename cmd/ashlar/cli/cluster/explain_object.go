package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/blockmap"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const inlineText = "The object has no blocks. It is so small that it is stored with the metadata, of which every metaserver has a copy."

// objectPrinter prints the blocks of an object as they arrive, because they may not fit into memory.
type objectPrinter interface {
	begin(*pb.ObjectInfo)
	add(blockmap.Placement)
	end(nodes []report.Node, summary blockmap.Summary) error
}

func explainObject(ctx context.Context, a *app.App, c *client.Client, o location.Object, versionID string, at *cmdutil.Moment) error {
	// This request is for operators. It comes first, so that others learn nothing about the object.
	infos, err := admin.New(c).Nodes(ctx, false, false)
	if err != nil {
		return err
	}
	version, err := at.ResolveVersion(ctx, a, c, o.Bucket)
	if err != nil {
		return err
	}
	pages, err := blockmap.Open(ctx, c, blockmap.Object{Bucket: o.Bucket, Name: o.Key, VersionID: versionID, At: version}, 0)
	if err != nil {
		return at.ExplainMissing(ctx, c, o, err)
	}
	var printer objectPrinter = &objectTable{screen: a.Screen}
	if a.Screen.JSON {
		printer = &objectJSON{screen: a.Screen}
	}
	printer.begin(pages.Info)
	nodes := blockmap.NewNodes(report.NodesOf(infos))
	var summary blockmap.Summary
	for a.Screen.WriteError() == nil {
		blocks, err := pages.Next(ctx)
		if kind := protocol.KindOf(err); kind == protocol.Changed || kind == protocol.NotFound {
			return app.WithHint(err, "the object was replaced or deleted meanwhile, so this list is incomplete; run the command again")
		}
		if err != nil {
			return err
		}
		if len(blocks) == 0 {
			return printer.end(nodes.Named(), summary)
		}
		for _, b := range blocks {
			summary.Add(b)
			printer.add(nodes.Place(b))
		}
	}
	return a.Screen.WriteError()
}

type objectTable struct {
	screen *terminal.Screen
	size   uint64
	// rows is nil before the first block.
	rows *terminal.Rows
}

func (t *objectTable) begin(o *pb.ObjectInfo) {
	t.screen.Printf("object   %s\n", text.SafeName(o.GetBucket()+"/"+o.GetName()))
	t.screen.Printf("version  %s%s\n", pbversion.From(o.GetVersion()), report.IDText(o.GetVersionId()))
	t.screen.Printf("size     %s in %s\n\n", text.Size(o.GetSize()), text.Count(o.GetBlockCount(), "block"))
	t.size = o.GetSize()
}

func (t *objectTable) add(p blockmap.Placement) {
	places := describePlaces(p.Copies)
	for _, s := range p.Stripes {
		places += fmt.Sprintf("; stripe %s (%s): %s", s.Code, s.State, describePlaces(s.Shards))
	}
	state := p.Condition
	if p.WaitsFor != "" {
		state += ": " + p.WaitsFor
	}
	if t.rows == nil {
		t.rows = t.screen.NewRows(len(cmdutil.NumberText(t.size)), len("1023 KiB"), len(p.Hash), len(places))
		t.rows.Print("OFFSET", "SIZE", "HASH", "NODES", "STATE")
	}
	t.rows.Print(cmdutil.NumberText(p.Offset), text.Size(uint64(p.PlainSize)), p.Hash, places, state)
}

// describePlaces lists node numbers. A dash stands for a missing shard.
func describePlaces(places []blockmap.Place) string {
	var words []string
	for _, p := range places {
		switch {
		case p.Node == 0:
			words = append(words, "-")
		case p.State == blockmap.MarkCopy.Class:
			words = append(words, fmt.Sprint(p.Node))
		default:
			words = append(words, fmt.Sprintf("%d (%s)", p.Node, p.State))
		}
	}
	return cmdutil.TextOrDash(strings.Join(words, ", "))
}

func (t *objectTable) end(nodes []report.Node, summary blockmap.Summary) error {
	if t.rows == nil {
		t.screen.Printf("%s\n", inlineText)
		return t.screen.WriteError()
	}
	rows := [][]string{{"NODE", "ADDRESS", "ZONE", "STATE"}}
	for _, n := range nodes {
		if !n.Answers {
			n.State += ", silent"
		}
		rows = append(rows, []string{fmt.Sprint(n.Node), n.Address, cmdutil.TextOrDash(n.Zone), n.State})
	}
	t.screen.Printf("\n")
	if err := t.screen.PrintTable(rows); err != nil {
		return err
	}
	t.screen.Printf("\n%s\n", summary.Verdict("").Text)
	return t.screen.WriteError()
}

// objectJSON prints one JSON object, with a line for each field, block and node.
type objectJSON struct {
	screen *terminal.Screen
	// separator precedes the next element of the open array.
	separator string
	failure   error
}

func (j *objectJSON) print(before string, value any) {
	encoded, err := json.Marshal(value)
	if err != nil {
		j.failure = err
	}
	j.screen.Printf("%s%s", before, encoded)
}

func (j *objectJSON) openArray(name string) {
	j.screen.Printf(",\n  %q: [", name)
	j.separator = ""
}

func (j *objectJSON) printElement(value any) {
	j.print(j.separator+"\n    ", value)
	j.separator = ","
}

func (j *objectJSON) begin(o *pb.ObjectInfo) {
	j.print("{\n  \"bucket\": ", o.GetBucket())
	j.print(",\n  \"name\": ", o.GetName())
	j.print(",\n  \"version\": ", pbversion.From(o.GetVersion()).String())
	j.print(",\n  \"version_id\": ", o.GetVersionId())
	j.print(",\n  \"size\": ", o.GetSize())
	j.print(",\n  \"inline\": ", o.GetIsInline())
	j.openArray("blocks")
}

func (j *objectJSON) add(p blockmap.Placement) { j.printElement(p) }

func (j *objectJSON) end(nodes []report.Node, summary blockmap.Summary) error {
	j.screen.Printf("\n  ]")
	j.openArray("nodes")
	for _, n := range nodes {
		j.printElement(n)
	}
	j.print("\n  ],\n  \"condition\": ", summary.Condition())
	j.screen.Printf("\n}\n")
	return errors.Join(j.failure, j.screen.WriteError())
}
