package report

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Coding counts what erasure codes protect. Stored bytes count one copy of each block.
type Coding struct {
	// Codes lists every erasure code that any bucket has ever been configured with.
	Codes []protocol.Code `json:"codes"`
	// CodedBlocks counts the blocks protected by an erasure-coded stripe, and WaitingBlocks those still replicated
	// until they are coded.
	CodedBlocks        uint64 `json:"coded_blocks"`
	CodedStoredBytes   uint64 `json:"coded_stored_bytes"`
	WaitingBlocks      uint64 `json:"waiting_blocks"`
	WaitingStoredBytes uint64 `json:"waiting_stored_bytes"`
	// A spent block is unreferenced, but still a shard of its stripe. Counters includes spent blocks and parity in the
	// live blocks.
	SpentBlocks       uint64 `json:"spent_blocks"`
	SpentStoredBytes  uint64 `json:"spent_stored_bytes"`
	ParityBlocks      uint64 `json:"parity_blocks"`
	ParityStoredBytes uint64 `json:"parity_stored_bytes"`
	// CopiesBytes is the size of all copies of coded, spent and parity blocks.
	CopiesBytes    uint64 `json:"copies_bytes"`
	FormingStripes uint64 `json:"forming_stripes"`
	SealedStripes  uint64 `json:"sealed_stripes"`
	EndingStripes  uint64 `json:"ending_stripes"`
	// BornStripes counts the stripes that gateways erasure coded during upload, and whose parity has not been verified
	// yet.
	BornStripes uint64 `json:"born_stripes"`
	// StripesByLack[n] counts the write-time, sealed (complete) and retiring stripes that have lost n shards, and
	// StripesByStrength[n] those that tolerate as many failures as n copies. Shards on unresponsive nodes do not count
	// as lost yet.
	StripesByLack     []uint64 `json:"stripes_by_lack"`
	StripesByStrength []uint64 `json:"stripes_by_strength"`
}

// codingOf returns nil if no bucket has ever had an erasure code.
func codingOf(s *pb.ClusterStatus) *Coding {
	if len(s.GetCodes()) == 0 {
		return nil
	}
	n := s.GetCounters()
	c := &Coding{
		CodedBlocks: n.GetCodedBlocks(), CodedStoredBytes: n.GetCodedStoredBytes(),
		WaitingBlocks: n.GetWaitingBlocks(), WaitingStoredBytes: n.GetWaitingStoredBytes(),
		SpentBlocks: n.GetSpentBlocks(), SpentStoredBytes: n.GetSpentStoredBytes(),
		ParityBlocks: n.GetParityBlocks(), ParityStoredBytes: n.GetParityStoredBytes(),
		CopiesBytes: n.GetStripedCopiesBytes(), FormingStripes: n.GetFormingStripes(),
		SealedStripes: n.GetSealedStripes(), EndingStripes: n.GetEndingStripes(), BornStripes: n.GetBornStripes(),
		StripesByLack: append([]uint64{}, n.GetStripesByLack()...), StripesByStrength: append([]uint64{}, n.GetStripesByStrength()...),
	}
	for _, use := range s.GetCodes() {
		c.Codes = append(c.Codes, protocol.Code(use.GetCode()))
	}
	return c
}

// NewBucketsCode returns K+M or auto, or "" if new buckets get copies.
func NewBucketsCode(n *pb.NewBuckets) string {
	switch {
	case n.GetAutoCode():
		return "auto"
	case n.GetCode() != 0:
		return protocol.Code(n.GetCode()).String()
	}
	return ""
}

// CodedText reports how much data is erasure coded, and how much raw disk space it uses.
func (c *Coding) CodedText() string {
	if c.CodedStoredBytes == 0 {
		return "nothing"
	}
	return fmt.Sprintf("%s in %s (%.2f times)", text.Size(c.CodedStoredBytes), text.Size(c.CopiesBytes), float64(c.CopiesBytes)/float64(c.CodedStoredBytes))
}

// SpaceText extends CodedText with the blocks that await erasure coding and the unreferenced blocks in stripes.
func (c *Coding) SpaceText() string {
	return fmt.Sprintf("%s, %s waiting, %s spent", c.CodedText(), text.Size(c.WaitingStoredBytes), text.Size(c.SpentStoredBytes))
}

// StripesText counts the stripes by their condition.
func (c *Coding) StripesText() string {
	var parts []string
	for lack, n := range c.StripesByLack {
		switch {
		case n == 0:
		case lack == 0:
			parts = append(parts, fmt.Sprintf("%d complete", n))
		default:
			parts = append(parts, fmt.Sprintf("%d without %s", n, text.Count(uint64(lack), "shard")))
		}
	}
	if c.BornStripes > 0 {
		parts = append(parts, fmt.Sprintf("%d of these not checked yet", c.BornStripes))
	}
	if c.EndingStripes > 0 {
		parts = append(parts, fmt.Sprintf("%d of these ending", c.EndingStripes))
	}
	if c.FormingStripes > 0 {
		parts = append(parts, fmt.Sprintf("%d forming", c.FormingStripes))
	}
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, ", ")
}

// StripesSurviveText says how many more nodes may fail now. It assumes that the weakest stripe has a shard on each node
// that is unreachable, is suspect or has a bad disk. It returns "" without stripes, or unless the leader has responded.
func (s *Status) StripesSurviveText() string {
	if s.Coding == nil || !s.IsFromLeader() {
		return ""
	}
	weakest := slices.IndexFunc(s.Coding.StripesByStrength, func(n uint64) bool { return n > 0 })
	if weakest < 0 {
		return ""
	}
	spare := weakest - 1
	for _, b := range s.Blockservers {
		// If no block is at risk, the shards of an unresponsive node have been rebuilt, and it has only surplus copies.
		if b.CommittedBytes > 0 && (!b.Reachable && s.CountAtRisk() > 0 || b.Suspect || b.BadDisks > 0) {
			spare--
		}
	}
	if spare <= 0 {
		return "some may not survive the loss of another node"
	}
	return "each survives the loss of " + text.Count(uint64(spare), "node") + " now"
}

// FitCode checks whether the cluster has enough nodes for an erasure code. It returns the zero value if the access key
// may not list the nodes.
func FitCode(ctx context.Context, c *client.Client, code client.Code) findings.Fit {
	if code == 0 {
		return findings.Fit{}
	}
	status, _ := c.Status(ctx)
	return findings.FitOf(code, status.GetNodes())
}

// CodeText describes an erasure code's storage overhead, and the failures that it tolerates on the cluster's nodes.
func CodeText(code protocol.Code, fit findings.Fit) string {
	if fit.Nodes > 0 && fit.Nodes < code.Pieces() { // 0: the nodes are not known
		return fmt.Sprintf("%s, not in force: it needs %d blockservers, and the layout has %d, so new blocks get copies", code, code.Pieces(), fit.Nodes)
	}
	factor := strconv.FormatFloat(float64(code.Pieces())/float64(code.Data()), 'g', 3, 64)
	line := fmt.Sprintf("%s: %s times the size, survives the loss of %s", code, factor, text.Count(uint64(code.Parity()), "node"))
	switch {
	case fit.SurvivesZone:
		line += fmt.Sprintf(" or 1 of %d zones", fit.Zones)
	case fit.LosesZone():
		line += ", but not of a zone"
	}
	return line
}

var shardUses = map[string]string{
	"needed": "data", "parity": "parity", "unused": "data that no object uses", "replaced": "data that is in a newer stripe",
	"other": "data that needs replication or another erasure code",
}

// PieceUseText describes the role of a shard in its stripe.
func PieceUseText(p client.Piece) string { return shardUses[p.Use] }
