// Package cluster has the console's pages on servers: a diagram of zones, machines and nodes, the background work, and
// the steps that add or drain a machine. It shares its data and wording with `ashlar node`, `job` and `layout`.
//
// A change of the data layout is first shown as a plan. The confirmation form carries the plan's layout version and
// digest, so either exactly that plan is applied, or nothing is.
package cluster

import (
	"context"
	"embed"
	"html/template"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/cmd/internal/report"
)

//go:embed templates assets
var files embed.FS

// maxRows bounds each list of a page. The diagram shows all nodes, at most protocol.MaxNodes.
const maxRows = 50

// Section returns the routes and templates of the cluster pages.
func Section() web.Section {
	folders := &folderCache{nodes: map[uint32]cachedFolders{}}
	return web.Section{Files: files, Funcs: template.FuncMap{"capital": capitalize}, Routes: []web.Route{
		{Pattern: "GET /cluster", Handle: folders.showCluster, Operator: true, NeedsNoLeader: true},
		{Pattern: "GET /cluster/nodes/{node}", Handle: folders.showNode, Operator: true, NeedsNoLeader: true},
		{Pattern: "POST /cluster/nodes/{node}/remove", Handle: removeNode, Operator: true},
		{Pattern: "POST /cluster/nodes/{node}/replace", Handle: replaceDisk, Operator: true},
		{Pattern: "POST /cluster/nodes/{node}/replace-machine", Handle: replaceMachine, Operator: true},
		{Pattern: "GET /cluster/plan", Handle: showPlan, Operator: true},
		{Pattern: "POST /cluster/plan", Handle: applyPlan, Operator: true},
		{Pattern: "GET /cluster/add", Handle: showAdding, Operator: true},
		{Pattern: "POST /cluster/add", Handle: invite, Operator: true},
	}}
}

func newPage(title string, data any) web.Page {
	return web.Page{Title: title, Nav: "cluster", Crumbs: []web.Link{{Text: "Cluster", URL: "/cluster"}}, Data: data}
}

// facts is the cluster state that the metaservers report. Without a leader it lacks the jobs and the leader's own
// observations.
type facts struct {
	report.Status
	Nodes    []node
	IsLeader bool
}

// readFacts fetches the cluster's state. It omits the health findings, which are the most expensive part and appear on
// the Overview page.
func readFacts(r *web.Request, removed bool) (*facts, error) {
	return web.PreferLeader(r, func(ctx context.Context, stale bool) (*facts, error) {
		var opts []client.Option
		if stale {
			opts = append(opts, client.WithLevel(client.Stale))
		}
		status, err := r.Client.Status(ctx, opts...)
		if err != nil {
			return nil, err
		}
		nodes, err := r.Admin.Nodes(ctx, stale, removed)
		if err != nil {
			return nil, err
		}
		f := &facts{Status: report.StatusOf(status), IsLeader: !stale}
		for i, n := range report.NodesOf(nodes) {
			f.Nodes = append(f.Nodes, describeNode(n, nodes[i].GetNode(), f.IsLeader))
		}
		if stale {
			return f, nil
		}
		jobs, err := r.Admin.Jobs(ctx, false)
		f.Jobs = report.JobsOf(jobs)
		return f, err
	})
}

// page holds the first rows of a list, and in More the number of omitted rows.
type page[T any] struct {
	Rows []T
	More int
}

func takeFirst[T any](all []T) page[T] {
	shown := min(len(all), maxRows)
	return page[T]{all[:shown], len(all) - shown}
}

type clusterView struct {
	*facts
	Picture picture
	// Unusual has the nodes that are not simply up, the worst first.
	Unusual      page[node]
	Work         page[task]
	Replications page[task]
}

func (c *folderCache) showCluster(r *web.Request) error {
	f, err := readFacts(r, false)
	if err != nil {
		return err
	}
	c.refresh(r, f.Nodes)
	c.locate(f)
	v := clusterView{facts: f, Picture: drawPicture(f), Unusual: takeFirst(listUnusual(f.Nodes))}
	if f.IsLeader {
		v.Work = takeFirst(listWork(&f.Status, time.Now()))
		v.Replications = takeFirst(listReplications(replicate.ReadStatus(r.Context(), r.Client)))
	}
	return r.Render("cluster.html", web.Page{Title: "Cluster", Nav: "cluster", Data: v})
}
