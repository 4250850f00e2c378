//go:build scenarios

package bucketsettings

import (
	"context"
	"fmt"
	"html/template"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
)

func TestTimedOutDryRunNeverLooksComplete(t *testing.T) {
	funcs := template.FuncMap{}
	for name := range strings.FieldsSeq("actionText asset bucketURL bytes count icon name plural prose sentence setting when") {
		funcs[name] = fmt.Sprint
	}
	page := template.Must(template.New("").Funcs(funcs).ParseFS(files, "templates/common.part.html"))
	for found, headings := range [][]string{{"Nothing was found so far"}, {"At least", "Count so far", "Size so far"}} {
		run, err := countExpiries(func(yield func(client.Expiry, error) bool) {
			for range found {
				yield(client.Expiry{Name: "a"}, nil)
			}
			yield(client.Expiry{}, context.DeadlineExceeded)
		}, func() bool { return true })
		if err != nil {
			t.Fatal(err)
		}
		var shown strings.Builder
		if err := page.ExecuteTemplate(&shown, "review", review{Run: run}); err != nil {
			t.Fatal(err)
		}
		for _, want := range append(headings, "timed out before the end", "The dry run is incomplete", `name="confirm"`) {
			if !strings.Contains(shown.String(), want) {
				t.Errorf("the page lacks %q: %s", want, &shown)
			}
		}
	}
}
