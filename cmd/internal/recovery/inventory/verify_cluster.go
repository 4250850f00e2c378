package inventory

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/report"
	adminport "github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
)

// Verified is what `ashlar verify -o json` prints.
type Verified struct {
	Sums
	// Counts has the number of problems of each kind. Findings lists the first problems found.
	Counts   map[Wrong]uint64 `json:"counts"`
	Findings []Finding        `json:"findings"`
	// Unasked are the nodes that did not respond. Their files were not checked.
	Unasked []uint32 `json:"unasked"`
	// Scrub says when the blockservers last read and checked all files. It is absent until the
	// leader has asked them.
	Scrub *report.Scrub `json:"scrub,omitempty"`
	// Drift: the counters in the metadata differ from a recount of its rows. Broken is the first violated invariant.
	Drift  bool   `json:"drift"`
	Broken string `json:"broken"`
	// LeftOut names the checks that did not run to their end, after a failure or an interruption.
	LeftOut []string `json:"left_out"`
}

// metadataCheck is in Verified.LeftOut if Drift and Broken are unknown.
const metadataCheck = "the counters and invariants of the metadata"

// Err is nil if every copy that the metadata records is there and good, and every block has enough of them.
func (v *Verified) Err() error {
	switch c := v.Counts; {
	case c[Missing]+c[Corrupt]+c[Few] > 0:
		return protocol.Errorf(protocol.Corrupt,
			"%d copies are missing, %d are corrupt, and %d blocks have too few; `ashlar status` tells whether they are being made again",
			c[Missing], c[Corrupt], c[Few])
	case c[NoPiece]+c[OtherForm] > 0:
		return protocol.Errorf(protocol.Corrupt, "stripes lack %d shards, and %d do not match their parity; `ashlar explain HASH` shows the stripe of each",
			c[NoPiece], c[OtherForm])
	case v.Drift || v.Broken != "":
		return protocol.Errorf(protocol.Corrupt, "the metadata is inconsistent: %s; take a backup (`ashlar cluster backup`) and report it", v.CountersText())
	case len(v.Unasked) > 0:
		return protocol.Errorf(protocol.Unavailable, "nodes %v did not respond, so their files were not checked; start them and verify again", v.Unasked)
	}
	return nil
}

// CountersText says whether the counters in the metadata match its rows.
func (v *Verified) CountersText() string {
	switch {
	case slices.Contains(v.LeftOut, metadataCheck):
		return "not checked"
	case v.Broken != "":
		return "an invariant is violated: " + v.Broken
	case v.Drift:
		return "they differ from the sums of the rows"
	}
	return "right"
}

// maxVerifyFindings bounds the findings that are listed; all are counted.
const maxVerifyFindings = 1000

// VerifyCluster compares the files of a running cluster with its metadata, and has the leader check that. Once it has
// begun, it returns a result also with an error, because a partial one may have taken hours.
func VerifyCluster(ctx context.Context, a *app.App, c *client.Client, read bool) (*Verified, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	out := Verified{
		Counts: map[Wrong]uint64{}, Findings: []Finding{}, Unasked: []uint32{},
		LeftOut: []string{}, Scrub: report.SumScrubs(status.GetNodes()),
	}
	progress := a.Screen.ShowStatus("verify")
	leftOut := func(node uint32, err error) {
		out.Unasked = append(out.Unasked, node)
		progress.Clear()
		a.Screen.Notef("node %d is left out: %v", node, err)
	}
	nodes, err := OpenNodes(ctx, a, c, status, leftOut)
	if err != nil {
		return nil, err
	}
	defer func() { _ = CloseAll(slices.Collect(maps.Values(nodes))) }()
	var percent float64
	v := Verifier{
		Records: RecordsOf(admin.New(c).Blocks),
		Nodes:   nodes, Read: read,
		Found: func(f Finding) {
			if out.Counts[f.What]++; len(out.Findings) < maxVerifyFindings {
				out.Findings = append(out.Findings, f)
			}
		},
		Passed: func(h protocol.Hash) {
			percent = 100 * float64(binary.BigEndian.Uint16(h[:])) / (1<<16 - 1)
			progress.Setf("%.1f%% of the blocks compared with their files", percent)
		},
		LeftOut: func(node protocol.NodeID, err error) { leftOut(uint32(node), err) },
	}
	out.Sums, err = v.Run(ctx)
	progress.Clear()
	reportMismatchedShards(ctx, a, c, out.Findings)
	if err != nil {
		out.LeftOut = append(out.LeftOut, fmt.Sprintf("%.1f%% of the blocks", 100-percent), "the numbers of copies")
	} else {
		err = a.WithLeader(ctx, func(ctx context.Context, leader *adminport.Client, addr string) error {
			return out.checkMetadata(ctx, leader, addr, progress)
		})
	}
	progress.Clear()
	if err != nil {
		out.LeftOut = append(out.LeftOut, metadataCheck)
		if ctx.Err() != nil {
			err = protocol.Errorf(protocol.Canceled, "verify was interrupted; run it again to check everything")
		}
	}
	return &out, err
}

// lateReportTimeout bounds the reports to the leader after an interruption.
const lateReportTimeout = 5 * time.Second

// reportMismatchedShards reports shards whose encoding differs from the one their parity was computed from. Neither the
// scrub nor an inventory detects them.
func reportMismatchedShards(ctx context.Context, a *app.App, c *client.Client, findings []Finding) {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), lateReportTimeout)
		defer cancel()
	}
	for _, f := range findings {
		if f.What != OtherForm {
			continue
		}
		if err := admin.New(c).ReportCopy(ctx, f.Hash, f.Node, protocol.HashMismatch); err != nil {
			a.Screen.Notef("could not report the shards that do not match their parity to the leader; run verify again: %v", err)
			return
		}
	}
}

// checkMetadata has the leader recount its rows, and check their invariants.
func (v *Verified) checkMetadata(ctx context.Context, leader *adminport.Client, addr string, progress *terminal.Status) error {
	r, err := leader.Check(ctx, addr, func(p adminport.CheckProgress) {
		if p.Step == 0 {
			progress.Setf("waiting for another check of the metadata")
		} else {
			progress.Setf("metadata, step %d of %d, %d rows read", p.Step, p.Steps, p.Rows)
		}
	})
	v.Drift, v.Broken = r.Drift, r.Broken
	if len(r.LeftOut) > 0 {
		v.LeftOut = append(v.LeftOut, "the invariants after the violated one: "+strings.Join(r.LeftOut, ", "))
	}
	return err
}
