package load

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/security/identities"
)

// topRows limits the rows of each table.
const topRows = 10

type topView struct {
	report.Load
	Orders  []web.Link
	Columns []string
	Tables  []topTable
}

type topTable struct {
	Title string
	Rows  []topRow
}

type topRow struct {
	report.LoadRow
	// LimitURL is empty if the row cannot have a rate limit.
	LimitURL string
}

func showTop(r *web.Request) error {
	order := cmp.Or(r.FormValue("sort"), "requests")
	l, err := report.ReadLoad(r.Context(), r.Direct, order, topRows)
	if err != nil {
		return err
	}
	v := topView{Load: l, Columns: report.LoadColumns}
	for _, text := range []string{"Requests", "Bytes", "Errors", "Latency"} {
		name := strings.ToLower(text)
		v.Orders = append(v.Orders, web.Link{Text: text, URL: web.URL("/load", "sort", name), Current: name == order})
	}
	v.addTable("Key", l.Keys, linkKeyLimit)
	v.addTable("User", l.Users, linkUserLimit)
	v.addTable("Bucket", l.Buckets, nil)
	v.addTable("Address", l.Addresses, nil)
	v.addTable("Operation", l.Operations, nil)
	return renderTab(r, "top.html", fmt.Sprintf("The requests to all S3 gateways in the last %.0f seconds.", l.WindowSeconds), v)
}

func (v *topView) addTable(title string, rows []report.LoadRow, link func(report.LoadRow) string) {
	t := topTable{Title: title, Rows: make([]topRow, len(rows))}
	for i, row := range rows {
		if t.Rows[i].LoadRow = row; link != nil {
			t.Rows[i].LimitURL = link(row)
		}
	}
	if len(rows) > 0 {
		v.Tables = append(v.Tables, t)
	}
}

func linkKeyLimit(row report.LoadRow) string {
	if strings.HasPrefix(row.Name, "(") {
		return ""
	}
	return subject{Scope: identities.ScopeKey, Name: row.Name}.URL()
}

func linkUserLimit(row report.LoadRow) string {
	if name, isUser := strings.CutPrefix(row.Name, "user/"); isUser {
		return subject{identities.ScopeUser, name, row.Owner}.URL()
	}
	return ""
}
