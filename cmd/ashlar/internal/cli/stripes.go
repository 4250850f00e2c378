package cli

import (
	"context"
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/report"
)

// noteChangedCode says what a new code, or its end, does not do by itself. It ignores errors, because the settings
// are stored already.
func noteChangedCode(ctx context.Context, a *app.App, c *client.Client, b client.Bucket) {
	if b.Code != 0 && report.FitCode(ctx, c, b.Code).Nodes == b.Code.Pieces() {
		a.Screen.Notef("ashlar: warning: the code %s needs all %d blockservers; with one more, the pieces of a lost one could be rebuilt at once", b.Code, b.Code.Pieces())
	}
	for _, err := range c.List(ctx, b.Name, client.WithPageSize(1)) {
		if err == nil {
			a.Screen.Notef("this applies to new objects; `ashlar bucket renew %s/` applies it to the existing ones", b.Name)
		}
		break
	}
}

// noteKeptVersions says why renewed objects are not coded yet.
func noteKeptVersions(ctx context.Context, a *app.App, c *client.Client, bucket string) {
	b, err := c.Bucket(ctx, bucket)
	if err == nil && b.Code != 0 && (b.TrashKeep > 0 || b.Versioning != client.VersioningOff || b.SnapshotSchedule.Every > 0) {
		a.Screen.Notef("blocks keep their copies while the trash, a noncurrent version or a snapshot has an old version that asks for them")
	}
}

func codingRows(s report.Status) [][]string {
	if s.Coding == nil {
		return nil
	}
	stripes := s.Coding.StripesText()
	if survives := s.StripesSurviveText(); survives != "" {
		stripes += "; " + survives
	}
	return [][]string{{"coded", s.Coding.SpaceText()}, {"stripes", stripes}}
}

// stripeRows describe the code of a block, and each piece of its stripes.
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
		for i, piece := range s.Pieces {
			text := pieceText(piece)
			if i == s.Position {
				text += " (this block)"
			}
			rows = append(rows, []string{"piece", text})
		}
	}
	return rows
}

func pieceText(p client.Piece) string {
	where := "on node " + p.Copy.Node.String()
	switch {
	case p.Copy.Node == 0:
		where = "missing"
	case !p.Copy.Trusted:
		where += ", not trusted"
	}
	return p.Hash.String() + " " + report.PieceUseText(p) + ", " + where
}
