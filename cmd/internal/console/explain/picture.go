package explain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/blockmap"
	"github.com/ashlar/ashlar/metaserver/api/survival"
)

// minColumns is the minimum number of columns in the diagram, so that cells stay narrow for an object with few blocks.
const minColumns = 16

// picture is the placement diagram: a column for each block, and a row for each node involved.
type picture struct {
	Columns []column
	// Width is the width of one cell, and Track the total width of all columns.
	Width, Track string
	Machines     []*machine
	Legend       []blockmap.Mark
}

type column struct {
	X     string
	Block block
}

// machine has the nodes of one host in one zone.
type machine struct {
	Zone, Host string
	Rows       []*row
}

type row struct {
	// Node has only its number if the cluster has removed it.
	report.Node
	Cells  []cell
	Copies int
}

type cell struct {
	*column
	Mark blockmap.Mark
}

func readPicture(r *web.Request, blocks []block) (picture, error) {
	nodes, err := r.Admin.Nodes(r.Context(), false, false)
	return drawPicture(blocks, report.NodesOf(nodes)), err
}

func drawPicture(blocks []block, nodes []report.Node) picture {
	percent := func(columns float64) string {
		return fmt.Sprintf("%.3f%%", 100*columns/float64(max(minColumns, len(blocks))))
	}
	const gap = 0.16
	p := picture{Columns: make([]column, len(blocks)), Width: percent(1 - gap), Track: percent(float64(len(blocks)) - gap)}
	rows, used := map[uint32]*row{}, map[blockmap.Mark]bool{}
	for i, b := range blocks {
		p.Columns[i] = column{percent(float64(i)), b}
		for node, m := range b.Marks() {
			if rows[node] == nil {
				rows[node] = &row{Node: report.Node{Node: node, State: "removed"}}
			}
			rows[node].Cells, used[m] = append(rows[node].Cells, cell{&p.Columns[i], m}), true
		}
		for _, c := range b.Copies {
			rows[c.Node].Copies++
		}
	}
	for _, n := range nodes {
		if r := rows[n.Node]; r != nil {
			r.Node = n
		}
	}
	p.Machines = groupByMachine(slices.Collect(maps.Values(rows)))
	p.Legend = slices.DeleteFunc(slices.Clone(blockmap.AllMarks), func(m blockmap.Mark) bool { return !used[m] })
	return p
}

func groupByMachine(rows []*row) (machines []*machine) {
	slices.SortFunc(rows, func(a, b *row) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(survival.HostOf(a.Address), survival.HostOf(b.Address)), cmp.Compare(a.Node.Node, b.Node.Node))
	})
	var last *machine
	for _, r := range rows {
		if host := survival.HostOf(r.Address); last == nil || last.Zone != r.Zone || last.Host != host {
			last = &machine{Zone: r.Zone, Host: host}
			machines = append(machines, last)
		}
		last.Rows = append(last.Rows, r)
	}
	return machines
}
