package cluster

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// verb is a kind of layout change, such as add or drain. Its name is both the query parameter in a plan's URL and the
// flag of `ashlar layout plan`.
type verb struct {
	name                      string
	kind                      pb.NodeChange_Kind
	title, Text, Button, done string
}

var verbs = []verb{
	{
		"drain", pb.NodeChange_DRAIN, "Drain ",
		"Each copy is made on another node before it is deleted. Clients read and write meanwhile, and you can cancel the drain.",
		"Start the drain", "The drain has begun",
	},
	{
		"cancel-drain", pb.NodeChange_CANCEL_DRAIN, "Cancel the drain of ",
		"Blocks move back in the background. Clients read and write meanwhile.",
		"Cancel the drain", "The drain is canceled",
	},
	{
		"add", pb.NodeChange_ADD, "Add ",
		"Blocks move there in the background. Clients read and write meanwhile.",
		"Add to the layout", "Added to the layout",
	},
}

// planURL returns the URL of the layout plan that applies verb to the nodes that fits accepts, up to
// state.MaxLayoutChanges of them. It returns "" if there are none.
func planURL(verb string, nodes []node, fits func(node) bool) string {
	query := url.Values{}
	for _, n := range nodes {
		if fits(n) && len(query[verb]) < state.MaxLayoutChanges {
			query.Add(verb, fmt.Sprint(n.ID()))
		}
	}
	if len(query) == 0 {
		return ""
	}
	return "/cluster/plan?" + query.Encode()
}

// change is one kind of layout change, such as a drain, applied to a set of nodes.
type change struct {
	verb
	nodes []uint32
}

func parseChange(query url.Values) (c change, err error) {
	named := slices.DeleteFunc(slices.Clone(verbs), func(v verb) bool { return !query.Has(v.name) })
	if len(named) != 1 {
		return c, protocol.Errorf(protocol.InvalidArgument, "a plan must drain nodes, cancel their drain, or add them; choose a node on the page Cluster")
	}
	c.verb = named[0]
	for _, text := range query[c.name] {
		id, err := report.ParseNode(text)
		if err != nil {
			return c, err
		}
		c.nodes = append(c.nodes, id)
	}
	slices.Sort(c.nodes)
	c.nodes = slices.Compact(c.nodes)
	return c, nil
}

func (c change) describe() string { return c.title + nameNodes(c.nodes) }

// pageURL returns the URL of the page that shows the progress of the layout change.
func (c change) pageURL() string {
	if len(c.nodes) == 1 {
		return nodeURL(c.nodes[0])
	}
	return "/cluster"
}

func (c change) plan(r *web.Request) (*pb.LayoutPlanAnswer, error) {
	var list []*pb.NodeChange
	for _, id := range c.nodes {
		list = append(list, &pb.NodeChange{Node: id, Kind: c.kind})
	}
	return r.Admin.Plan(r.Context(), list)
}

// stamp identifies a plan in its confirmation form.
func stamp(p *pb.LayoutPlanAnswer) string {
	return fmt.Sprint(p.GetLayoutVersion(), "-", hex.EncodeToString(p.GetTableDigest()))
}

type planView struct {
	verb
	Plan                report.LayoutPlan
	Risks               page[string]
	Shares              page[share]
	Stamp, Action, Back string
	// Refusal says why there is no plan.
	Refusal string
}

type share struct {
	report.Share
	IsNamed bool
}

// rank is the sort key for a layout plan's nodes: first those that the change names, then those whose number of
// partitions changes most.
func (s share) rank() int {
	if s.IsNamed {
		return protocol.Partitions + 1
	}
	return int(max(s.PlacesAfter, s.PlacesBefore) - min(s.PlacesAfter, s.PlacesBefore))
}

func showPlan(r *web.Request) error {
	c, err := parseChange(r.URL.Query())
	if err != nil {
		return err
	}
	v := planView{verb: c.verb, Action: r.URL.RequestURI(), Back: c.pageURL()}
	plan, err := c.plan(r)
	switch kind := protocol.KindOf(err); {
	case kind == protocol.PreconditionFailed, kind == protocol.LayoutUnready:
		v.Refusal = protocol.AsError(err).Detail
	case err != nil:
		return err
	}
	v.Plan, v.Stamp = report.LayoutPlanOf(plan), stamp(plan)
	var shares []share
	for _, s := range v.Plan.Shares {
		shares = append(shares, share{s, slices.Contains(c.nodes, s.Node)})
	}
	slices.SortStableFunc(shares, func(a, b share) int { return cmp.Compare(b.rank(), a.rank()) })
	v.Shares, v.Risks = takeFirst(shares), takeFirst(v.Plan.Risks)
	return r.Render("plan.html", newPage(c.describe(), v))
}

func applyPlan(r *web.Request) error {
	c, err := parseChange(r.URL.Query())
	if err != nil {
		return err
	}
	plan, err := c.plan(r)
	if err != nil {
		return err
	}
	if stamp(plan) != r.PostFormValue("plan") {
		return protocol.Errorf(protocol.Changed, "the layout has changed since this plan. Nothing was done; reload the page for a new plan")
	}
	if _, err := r.Admin.Apply(r.Context(), plan, c.describe()+", in the console"); err != nil {
		return err
	}
	return r.Done(c.pageURL(), c.done)
}
