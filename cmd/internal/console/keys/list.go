package keys

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
)

type listView struct {
	HasKeys bool
	Query   string
	// ShowsAll includes the keys that consoles have made for themselves. Hidden counts those that this page leaves out.
	ShowsAll bool
	Hidden   int
	Rows     []key
	Pager    web.Pager
}

func listKeys(r *web.Request) error {
	v := listView{HasKeys: r.HasKeys(), Query: strings.TrimSpace(r.FormValue("q")), Pager: r.Pager()}
	v.ShowsAll = v.Query != "" || r.FormValue("all") != ""
	if v.HasKeys {
		rows, more, err := web.TakePage(v.findKeys(r))
		if err != nil {
			return err
		}
		if v.Rows = rows; more {
			v.Pager = r.Pager(rows[len(rows)-1].ID)
		}
	}
	if v.Pager == (web.Pager{}) { // several pages must follow the order of the ids
		slices.SortStableFunc(v.Rows, func(a, b key) int { return cmp.Compare(strings.ToLower(a.Title()), strings.ToLower(b.Title())) })
	}
	return r.Render("keys.html", web.Page{
		Title: "Keys", Nav: "keys", Lead: "Give each program a key of its own, with only the permissions that it needs.", Data: v,
	})
}

// findKeys iterates over the keys that the page shows. It may read all keys.
func (v *listView) findKeys(r *web.Request) iter.Seq2[key, error] {
	return func(yield func(key, error) bool) {
		for info, err := range admin.New(r.Client).KeysAfter(r.Context(), r.FormValue("after")) {
			if err != nil {
				yield(key{}, err)
				return
			}
			if !v.ShowsAll && web.IsConsoleKey(info) {
				v.Hidden++
				continue
			}
			if k := describeKey(r, info); k.matches(v.Query) && !yield(k, nil) {
				return
			}
		}
	}
}

func (k key) matches(text string) bool {
	return strings.Contains(strings.ToLower(strings.Join(append([]string{k.ID, k.Name, k.Owner, k.User}, k.Allow...), "\n")), strings.ToLower(text))
}
