package load

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

type listView struct {
	Rows  []limitRow
	Pager web.Pager
}

type limitRow struct {
	subject
	// Limit may be nil. Usage is set only in the list of quotas.
	Limit *pb.Limit
	Usage *pb.OwnerUsage
	// KeyName is the name of the limited key, and LacksKey is set if no key has that id.
	KeyName  string
	LacksKey bool
	// cursor orders the rows.
	cursor string
}

// IsAboveQuota reports whether the owner has more than one of its quotas allows.
func (row limitRow) IsAboveQuota() bool { return identities.IsAboveQuota(row.Usage) }

func takePage(r *web.Request, rows []limitRow) listView {
	if len(rows) > web.PageRows {
		return listView{rows[:web.PageRows], r.Pager(rows[web.PageRows-1].cursor)}
	}
	return listView{rows, r.Pager()}
}

func listQuotas(r *web.Request) error {
	var rows []limitRow
	for u, err := range r.Admin.OwnerUsage(r.Context(), "") {
		if err != nil {
			return err
		}
		if u.GetOwner() > r.FormValue("after") {
			rows = append(rows, limitRow{subject: subject{Scope: identities.ScopeOwner, Name: u.GetOwner()}, Limit: u.GetLimit(), Usage: u, cursor: u.GetOwner()})
		}
		if len(rows) > web.PageRows {
			break
		}
	}
	return renderTab(r, "quotas.html", "What each owner stores in all of its buckets, and how much it may store.", takePage(r, rows))
}

// listRates reads all limits, of which there are at most protocol.MaxLimits.
func listRates(r *web.Request) error {
	var rows []limitRow
	for x, err := range r.Admin.Identities(r.Context(), &pb.IdentityListRequest{Kind: identities.Limit, AllOwners: true}) {
		if err != nil {
			return err
		}
		if cursor := x.GetName() + " " + x.GetOwner(); identities.HasRate(x.GetLimit()) && cursor > r.FormValue("after") {
			rows = append(rows, limitRow{subject: subjectOf(x), Limit: x.GetLimit(), cursor: cursor})
		}
	}
	slices.SortFunc(rows, func(a, b limitRow) int { return cmp.Compare(a.cursor, b.cursor) })
	v := takePage(r, rows)
	for i, row := range v.Rows {
		if row.Scope != identities.ScopeKey {
			continue
		}
		key, err := r.Admin.Key(r.Context(), row.Name)
		v.Rows[i].KeyName = key.GetName()
		v.Rows[i].LacksKey = protocol.KindOf(err) == protocol.NotFound
	}
	return renderTab(r, "rates.html", "How many requests and bytes a key, a user or an owner gets at each gateway.", v)
}
