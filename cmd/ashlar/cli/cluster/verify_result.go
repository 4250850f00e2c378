package cluster

import (
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
)

// verifyResult is what `ashlar verify -o json` prints.
type verifyResult struct {
	inventory.Sums
	// Counts has the number of problems of each kind. Findings lists the first problems found.
	Counts   map[inventory.Wrong]uint64 `json:"counts"`
	Findings []inventory.Finding        `json:"findings"`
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

// metadataCheck is in verifyResult.LeftOut if Drift and Broken are unknown.
const metadataCheck = "the counters and invariants of the metadata"

// Err is nil if every copy that the metadata records is there and good, and every block has enough of them.
func (v verifyResult) Err() error {
	switch c := v.Counts; {
	case c[inventory.Missing]+c[inventory.Corrupt]+c[inventory.Few] > 0:
		return protocol.Errorf(protocol.Corrupt,
			"%d copies are missing, %d are corrupt, and %d blocks have too few; `ashlar status` tells whether they are being made again",
			c[inventory.Missing], c[inventory.Corrupt], c[inventory.Few])
	case c[inventory.NoPiece]+c[inventory.OtherForm] > 0:
		return protocol.Errorf(protocol.Corrupt, "stripes lack %d shards, and %d do not match their parity; `ashlar explain HASH` shows the stripe of each",
			c[inventory.NoPiece], c[inventory.OtherForm])
	case v.Drift || v.Broken != "":
		return protocol.Errorf(protocol.Corrupt, "the metadata is inconsistent: %s; take a backup (`ashlar cluster backup`) and report it", v.CountersText())
	case len(v.Unasked) > 0:
		return protocol.Errorf(protocol.Unavailable, "nodes %v did not respond, so their files were not checked; start them and verify again", v.Unasked)
	}
	return nil
}

// CountersText says whether the counters in the metadata match its rows.
func (v verifyResult) CountersText() string {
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
