package explain

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/blockmap"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/protocol"
)

type blockView struct {
	block
	Verdict blockmap.Verdict
	Picture picture
	Now     time.Time
	// FurtherURL repeats the search for references to the block with a higher limit of metadata rows. It is "" if that
	// would not help.
	FurtherURL string
}

// CopiesText says how many copies the block should have, and why.
func (v blockView) CopiesText() string {
	return report.CopiesText(v.Redundancy, v.ReferencesByRedundancy)
}

// UseText describes the role of a shard in its stripe.
func (blockView) UseText(p client.Piece) string { return report.PieceUseText(p) }

// HasUploads reports whether a staged, uncommitted upload references the block. Such an upload is known only by its id.
func (v blockView) HasUploads() bool {
	return slices.ContainsFunc(v.Holders, func(h report.Holder) bool { return h.Kind == "upload" })
}

// mergePages merges the references from each staged upload into one entry. The leader reports one for every batch of
// the upload's block list that contains the block.
func mergePages(holders []report.Holder) (merged []report.Holder) {
	for _, h := range holders {
		if last := len(merged) - 1; last >= 0 && h.Kind == "upload" && merged[last].Kind == h.Kind && merged[last].Name == h.Name {
			merged[last].References += h.References
		} else {
			merged = append(merged, h)
		}
	}
	return merged
}

func showBlock(r *web.Request) error {
	hash, err := protocol.ParseHash(r.FormValue("hash"))
	if err != nil {
		return err
	}
	scan := uint32(api.DefaultExplainScan)
	switch {
	case r.IsRefresh(): // the holders are not live, because the search is expensive
		scan = blockmap.SkipScan
	case r.FormValue("scan") != "":
		scan = api.MaxExplainScan
	}
	v, from := blockView{Now: time.Now()}, objectOf(r)
	if v.Explanation, err = blockmap.Explain(r.Context(), r.Client, hash, scan); err != nil {
		return err
	}
	if v.Picture, err = readPicture(r, []block{v.block}); err != nil {
		return err
	}
	v.Verdict, v.Holders = judge([]block{v.block}, ""), mergePages(v.Holders)
	if v.HoldersCut && scan != api.MaxExplainScan && v.RowsScanned >= api.DefaultExplainScan {
		v.FurtherURL = from.URL("hash", v.Hash, "scan", "more")
	}
	page := web.Page{Title: "Block " + v.Hash[:12], Nav: "cluster", Crumbs: []web.Link{{Text: "Explain", URL: "/explain"}}, Data: v}
	if from.Bucket != "" {
		page.Nav, page.Crumbs = "buckets", append(from.crumbs(), web.Link{Text: "Blocks", URL: from.URL()})
	}
	return r.Render("block.html", page)
}
