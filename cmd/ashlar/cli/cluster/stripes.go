package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

func codingRows(s report.Status) (rows [][]string) {
	if s.CodeWarning != "" {
		rows = append(rows, []string{"code", "not in force: " + s.CodeWarning})
	} else if s.NewBucketsCode != "" {
		rows = append(rows, []string{"code", s.NewBucketsCode + " for new buckets, with code-writes; a bucket that only an upload makes gets copies"})
	}
	if s.Coding == nil {
		return rows
	}
	stripes := s.Coding.StripesText()
	if survives := s.StripesSurviveText(); survives != "" {
		stripes += "; " + survives
	}
	return append(rows, []string{"coded", s.Coding.SpaceText()}, []string{"stripes", stripes})
}

// stripeRows describe the erasure code of a block, and each shard of its stripes.
func stripeRows(code client.Code, strength int, stripes []client.Stripe) (rows [][]string) {
	if code != 0 {
		rows = append(rows, []string{"code", code.String()})
	}
	if len(stripes) > 0 {
		rows = append(rows, []string{"strength", fmt.Sprintf("%d: that many nodes must be lost before the block is", strength)})
	}
	for _, s := range stripes {
		whole := "not whole"
		if s.Whole {
			whole = "whole"
		}
		rows = append(rows, []string{"stripe", fmt.Sprintf("%s, %s, %s, %s; wanted on %v", s.ID, s.Code, s.State, whole, s.Wanted)})
		for i, shard := range s.Pieces {
			text := shardText(shard)
			if i == s.Position {
				text += " (this block)"
			}
			rows = append(rows, []string{"shard", text})
		}
	}
	return rows
}

func shardText(p client.Piece) string {
	where := "on node " + p.Copy.Node.String()
	switch {
	case p.Copy.Node == 0:
		where = "missing"
	case !p.Copy.Trusted:
		where += ", not trusted"
	}
	return p.Hash.String() + " " + report.PieceUseText(p) + ", " + where
}

// laneText formats a queue of blocks that wait for erasure coding as its code and size class.
func laneText(class string, lane uint32) string {
	if class != report.ClassName(state.ClassCode) || lane == 0 {
		return fmt.Sprint(lane)
	}
	code, sizeClass := state.SplitCodeLane(lane)
	return fmt.Sprintf("%s/%d", code, sizeClass)
}

// stripeDigits is the number of hex digits in a stripe id. Background tasks on a stripe store that id, padded with
// zeros, in place of a block hash.
const stripeDigits = 16

func isAboutStripes(class string) bool {
	number, err := report.ParseClass(class)
	return err == nil && state.IsStripeClass(number)
}

func workSubjectText(w report.Work) string {
	if isAboutStripes(w.Class) && len(w.Hash) > stripeDigits {
		return "stripe " + w.Hash[:stripeDigits]
	}
	return w.Hash
}

// findWorkSubject parses text as a stripe id or a block hash, depending on which of the two this class of background
// work operates on.
func findWorkSubject(ctx context.Context, a *app.App, class uint32, text string) (protocol.Hash, error) {
	if !state.IsStripeClass(class) {
		return query.CompleteHash(ctx, a, text)
	}
	padded := text
	if len(text) == stripeDigits {
		padded += strings.Repeat("0", 2*protocol.HashSize-stripeDigits)
	}
	id, err := protocol.ParseHash(padded)
	if err != nil {
		return id, protocol.Errorf(protocol.InvalidArgument,
			"%s is not the id of a stripe, which this class works on; give the %d digits that `ashlar resync list` shows", protocol.Quote(text), stripeDigits)
	}
	return id, nil
}
