package explain

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report/blockmap"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// object identifies the displayed object by the query parameters of the page's URL.
type object struct{ Bucket, Name, VersionID, At string }

func objectOf(r *web.Request) object {
	return object{r.FormValue("bucket"), r.FormValue("name"), r.FormValue("version"), r.FormValue("at")}
}

// URL returns the address of the object's blocks, with more parameters.
func (o object) URL(pairs ...string) string {
	return web.URL("/explain", append(pairs, "bucket", o.Bucket, "name", o.Name, "version", o.VersionID, "at", o.At)...)
}

func (o object) crumbs() []web.Link {
	return []web.Link{
		{Text: "Buckets", URL: "/buckets"},
		{Text: o.Bucket, URL: web.BucketURL(o.Bucket, "", "at", o.At)},
		{Text: o.Name, URL: web.BucketURL(o.Bucket, "/object", "name", o.Name, "version", o.VersionID, "at", o.At)},
	}
}

type objectView struct {
	object
	Info   *pb.ObjectInfo
	Blocks []block
	// From and To are the bytes of the object that Blocks cover.
	From, To uint64
	Verdict  blockmap.Verdict
	Picture  picture
	Pager    web.Pager
}

// IsPaged reports whether the web page shows only some of the object's blocks.
func (v objectView) IsPaged() bool { return v.From > 0 || v.To < v.Info.GetSize() }

func showObject(r *web.Request) error {
	v := objectView{object: objectOf(r)}
	offset, err := text.ParseSize(cmp.Or(strings.TrimSpace(r.FormValue("after")), "0"))
	if err != nil {
		return err
	}
	if err := v.readBlocks(r.Context(), r.Client, offset); err != nil {
		return err
	}
	if v.Picture, err = readPicture(r, v.Blocks); err != nil {
		return err
	}
	if v.Pager = r.Pager(); v.To < v.Info.GetSize() {
		v.Pager = r.Pager(strconv.FormatUint(v.To, 10))
	}
	where := ""
	if v.IsPaged() {
		where = " on this page"
	}
	v.Verdict = judge(v.Blocks, where)
	return r.Render("object.html", web.Page{Title: "Where the blocks are", Nav: "buckets", Crumbs: v.crumbs(), Data: v})
}

// readBlocks reads the blocks of one web page, starting with the block that contains the byte at offset.
func (v *objectView) readBlocks(ctx context.Context, c *client.Client, offset uint64) (err error) {
	o := blockmap.Object{Bucket: v.Bucket, Name: v.Name, VersionID: v.VersionID}
	if v.At != "" {
		if o.At, err = protocol.ParseVersion(v.At); err != nil {
			return err
		}
	}
	pages, err := blockmap.Open(ctx, c, o, offset)
	if err != nil {
		return err
	}
	v.Info, v.From = pages.Info, pages.Offset
	blocks, err := pages.Next(ctx)
	v.To = pages.Offset
	for _, b := range blocks {
		v.Blocks = append(v.Blocks, block{Block: b, URL: v.URL("hash", b.Hash)})
	}
	return err
}

// block is a block with the address of its own page.
type block struct {
	blockmap.Block
	URL string
}

func judge(blocks []block, where string) blockmap.Verdict {
	var summary blockmap.Summary
	for _, b := range blocks {
		summary.Add(b.Block)
	}
	return summary.Verdict(where)
}
