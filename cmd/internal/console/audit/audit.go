// Package audit has the console's page for the audit log: what was deleted or changed, by whom and why. It is for
// operators, and words each row as `ashlar audit` does. A bucket's tab Changes sums the rows up by sender, and leads
// from there to revoking a key and to a restore.
//
// The page shows the newest audit rows first, but the metaservers list them only oldest first. So it reads successive
// ranges of metadata versions, from the newest range to the oldest. Each page load sends a bounded number of requests,
// and then offers a link to continue.
package audit

import (
	"embed"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

//go:embed templates assets
var files embed.FS

// Section returns the routes and templates of the audit log page.
func Section() web.Section {
	return web.Section{Files: files, Routes: []web.Route{
		{Pattern: "GET /audit", Handle: showAudit, Operator: true},
		{Pattern: "GET /audit/before", Handle: showBefore, Operator: true},
		{Pattern: "GET /buckets/{bucket}/changes", Handle: showChanges, Operator: true},
		{Pattern: "GET /buckets/{bucket}/changes/restore", Handle: leadToRestore, Operator: true},
	}}
}

type view struct {
	Filter filter
	Kinds  []string
	Rows   []row
	Pager  web.Pager
	// Reached is the metadata version at which the search of the audit log stopped before it had filled the page, or
	// "".
	Reached string
	// Refusal says what is wrong with the filter. The form stays, so that it can be corrected.
	Refusal string
	IsLive  bool
	// CompleteSince is the time of the oldest row. HasSummaries means that there are summaries of older ones.
	CompleteSince int64
	HasSummaries  bool
}

type row struct {
	report.Audit
	Position position
	// Before leads to the bucket just before the row, or is "".
	Before    string
	IsSummary bool
}

// About describes the row without the requester, who has a separate column.
func (r row) About() string { return r.Audit.About(time.UTC) }

// CertificateRole leaves out the ids that follow the role.
func (r row) CertificateRole() string {
	role, _, _ := strings.Cut(strings.ReplaceAll(r.ByCertificate, "/", " "), " ")
	return role
}

// Tone highlights the rows that may indicate data loss, or that bypassed a protection.
func (r row) Tone() string {
	switch {
	case r.Kind == "lost", r.Kind == "last-resort", r.Kind == "webhook-gap", r.AcceptLoss:
		return "bad"
	case slices.ContainsFunc(r.Objects, func(o report.AuditObject) bool { return o.Bypassed }):
		return "warn"
	}
	return ""
}

func showAudit(r *web.Request) error {
	v := view{Filter: readFilter(r), Kinds: slices.Sorted(slices.Values(report.AuditKinds())), Pager: r.Pager()}
	if err := v.read(r); protocol.KindOf(err) == protocol.InvalidArgument {
		v.Refusal = protocol.AsError(err).Detail
	} else if err != nil {
		return err
	}
	return r.Render("audit.html", web.Page{
		Title: "Audit log", Nav: "audit", Lead: "What was deleted or changed, by whom and why. The newest comes first.", Data: v,
	})
}

func (v *view) read(r *web.Request) error {
	q, err := v.Filter.request()
	if err != nil {
		return err
	}
	end, err := parsePosition(r.FormValue("after"))
	if err != nil {
		return err
	}
	log := reader{filter: q, keep: v.Filter.keeps, ask: func(q *pb.AuditRequest) (*pb.AuditAnswer, error) {
		q.Summaries = true
		return admin.New(r.Client).Audit(r.Context(), q)
	}}
	rows, next, err := log.readBefore(end, web.PageRows)
	if err != nil {
		return err
	}
	v.CompleteSince, v.HasSummaries = log.bounds.GetOldestUnixMs(), log.bounds.GetOldestSummary() != nil
	pasts := pasts{}
	for _, found := range rows {
		isSummary := found.GetOmitted() != nil || positionOf(found).Less(pbversion.From(log.bounds.GetOldest()))
		shown := row{report.AuditOf(found), positionOf(found), pasts.linkIfKept(r, found), isSummary}
		shown.PutFirst(v.Filter.Name)
		v.Rows = append(v.Rows, shown)
	}
	if !next.IsZero() {
		if v.Pager = r.Pager(next.String()); len(rows) < web.PageRows {
			v.Reached = next.Version.String()
		}
	}
	v.IsLive = end.IsZero() && !v.Filter.IsSet() // a search may read the whole log
	return nil
}
