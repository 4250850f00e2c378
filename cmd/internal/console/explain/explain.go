// Package explain shows `ashlar explain` as a diagram. For an object it shows which zones, machines and nodes have
// copies of its blocks, and what each block waits for. For one block it also shows what refers to it.
//
// The data and the explanations come from the leader, so the pages need a quorum. They are for operators, because a
// block can be shared by objects of all buckets. A page costs the same for an object of any size.
package explain

import (
	"embed"
	"net/http"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
)

//go:embed templates assets
var files embed.FS

// Section returns the routes and templates of the pages that show block placement.
func Section() web.Section {
	return web.Section{Files: files, Routes: []web.Route{{Pattern: "GET /explain", Handle: show, Operator: true}}}
}

func show(r *web.Request) error {
	switch {
	case r.FormValue("hash") != "":
		return showBlock(r)
	case r.FormValue("bucket") != "":
		return showObject(r)
	}
	return search(r)
}

// search redirects a query, which is a block hash or BUCKET/KEY, to the page of that block or object.
func search(r *web.Request) error {
	text := r.FormValue("q")
	address := web.URL("/explain", "hash", strings.TrimSpace(text))
	if _, err := protocol.ParseHash(strings.TrimSpace(text)); err != nil {
		bucket, name, _ := strings.Cut(text, "/")
		if bucket == "" || name == "" {
			return r.Render("search.html", web.Page{
				Title: "Explain", Nav: "cluster", Lead: "Where data is stored, and which background work is pending.", Data: text,
			})
		}
		address = web.URL("/explain", "bucket", bucket, "name", name)
	}
	http.Redirect(r.W, r.Request, address, http.StatusSeeOther)
	return nil
}
