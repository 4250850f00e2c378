// Package load has the console's pages that show who loads the store, and that limit them. They are for operators, and
// do what `ashlar top`, `ashlar trace` and `ashlar limit` do.
package load

import (
	"embed"
	"html/template"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

//go:embed templates assets
var files embed.FS

// Section returns the pages below /load.
func Section() web.Section {
	failed := &trace{
		lead:   "Requests that a gateway refuses or fails while this page is open, the newest first.",
		filter: &pb.TraceFilter{Errors: true},
	}
	slow := &trace{
		lead:   "Requests that take " + slowFrom.String() + " or longer while this page is open, the newest first.",
		filter: &pb.TraceFilter{SlowerThanUs: uint64(slowFrom.Microseconds())},
	}
	return web.Section{Files: files, Funcs: template.FuncMap{"rate": report.FormatRate, "latency": report.FormatLatency}, Routes: []web.Route{
		{Pattern: "GET /load", Handle: showTop, Operator: true},
		{Pattern: "GET /load/errors", Handle: failed.show, Operator: true},
		{Pattern: "GET /load/slow", Handle: slow.show, Operator: true},
		{Pattern: "GET /load/quotas", Handle: listQuotas, Operator: true},
		{Pattern: "GET /load/rates", Handle: listRates, Operator: true},
		{Pattern: "GET /load/limit", Handle: showLimit, Subject: findUserID, Operator: true},
		{Pattern: "POST /load/limit", Handle: saveLimit, Subject: findUserID, Operator: true},
	}}
}

// findUserID returns the id of the user whose limit the request names, or "" for the limit of an owner or a key.
func findUserID(r *web.Request) (string, error) {
	if r.FormValue("scope") != identities.ScopeUser {
		return "", nil
	}
	s, _, err := readSubject(r)
	if err != nil {
		return "", err
	}
	user, err := identitysetting.Users.Find(r.Context(), r.Admin, s.Owner, s.Name)
	return user.GetId(), err
}

func renderTab(r *web.Request, file, lead string, view any) error {
	tabs := []web.Link{
		{Text: "Top", URL: "/load"},
		{Text: "Errors", URL: "/load/errors"},
		{Text: "Slow requests", URL: "/load/slow"},
		{Text: "Quotas", URL: "/load/quotas"},
		{Text: "Rate limits", URL: "/load/rates"},
	}
	for i := range tabs {
		tabs[i].Current = tabs[i].URL == r.URL.Path
	}
	return r.Render(file, web.Page{Title: "Load", Lead: lead, Nav: "load", Tabs: tabs, Data: view})
}
