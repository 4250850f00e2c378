package apply

import (
	"fmt"
	"strings"
	"testing"
)

func TestAmbiguousValuesAreRefused(t *testing.T) {
	w := startWorld(t)
	// Each file has a % where the marker belongs.
	for _, file := range []string{
		`users: {ann: {allow: "%all:home/*/ann"}}`,
		`groups: {staff: {allow: "%all:home/a read:docs"}}`,
		`keys: {app: {allow: "%all:home/a/, read:docs"}}`,
		`buckets: {docs: {lifecycle: [{prefix: "%/logs/*", expire-after: 1d}]}}`,
		"webhooks: {hook: {url: 'http://127.0.0.1:1/'}}\nbuckets: {docs: {notifications: [{webhook: hook, suffix: '%*.jpg'}]}}",
	} {
		checkAmbiguous(t, w, strings.ReplaceAll(file, "%", ""), strings.ReplaceAll(file, "%", "literal:"))
	}
	for _, file := range []string{
		`buckets: {docs: {trash: %6m}}`,
		`buckets: {docs: {snapshots: "every=%6m,last=2"}}`,
		`keys: {brief: {allow: "read:docs", expires: %24m}}`,
	} {
		checkAmbiguous(t, w, strings.ReplaceAll(file, "%", ""), strings.ReplaceAll(file, "%", "0h"))
	}
	checkAmbiguous(t, w, `limits: {owners: {ashlar: {bandwidth: 100Mb}}}`, `limits: {owners: {ashlar: {bandwidth: 100MB}}}`)
}

// checkAmbiguous requires that a server starts with an ambiguous file, both before and after its value is stored.
func checkAmbiguous(t *testing.T, w world, ambiguous, clear string) {
	t.Helper()
	if _, err := w.parse(ambiguous).Apply(t.Context(), w.c); err == nil || !strings.Contains(err.Error(), "is ambiguous") {
		t.Errorf("%s: %v", ambiguous, err)
	}
	if r, err := w.parse(ambiguous).Ensure(t.Context(), w.c); err != nil || len(r.Skipped) == 0 {
		t.Errorf("a start with %s: %+v, %v", ambiguous, r, err)
	}
	_, err := w.parse(clear).Apply(t.Context(), w.c)
	w.check(err)
	if r, err := w.parse(ambiguous).Ensure(t.Context(), w.c); err != nil || len(r.Skipped)+len(r.Changes) > 0 {
		t.Errorf("a start with %s, which is stored: %+v, %v", ambiguous, r, err)
	}
}

// placesOfFields are valid files by their sections, each with a place for one more field.
var placesOfFields = map[string][]string{
	"cluster": {`{%s}`},
	"buckets": {`{docs: {%s}}`, `{docs: {lifecycle: [{keep-noncurrent: 1, %s}]}}`, `{docs: {cors: [{origins: "*", methods: GET, %s}]}}`},
	"keys":    {`{app: {allow: "read:docs", %s}}`},
	"users":   {`{ann: {%s}}`},
	"groups":  {`{staff: {%s}}`},
	"roles": {`{ci: {trust: {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "sts:AssumeRole", ` +
		`Principal: {AWS: "arn:aws:iam::ashlar:user/ann"}}]}, %s}}`},
	"policies":  {`{keep: {document: {Version: "2012-10-17", Statement: [{Effect: Deny, Action: "s3:*", Resource: "*"}]}, %s}}`},
	"providers": {`{company: {issuer: "https://127.0.0.1:1", %s}}`},
	"webhooks":  {`{hook: {url: "http://127.0.0.1:1/", %s}}`},
	"limits":    {`{owners: {ashlar: {requests: 1, %s}}}`},
}

// fieldsOfMinutes say why a field takes 6m.
var fieldsOfMinutes = map[string]string{"max-age": "no browser keeps a preflight for months"}

func TestEveryFieldRefusesLoneMinutes(t *testing.T) {
	w := startWorld(t)
	checked := 0
	for _, section := range listSections(t) {
		if placesOfFields[section] == nil {
			t.Errorf("the section %s is not checked", section)
		}
		for _, place := range placesOfFields[section] {
			place = section + ": " + place
			w.parse(fmt.Sprintf(place, ""))
			for _, field := range fieldsIn(t, fmt.Sprintf(place, "zzzzzz: 1")) {
				for _, form := range []string{"%s", "governance:%s", "every=%s,last=1"} {
					write := func(period string) string { return fmt.Sprintf(place, field+`: "`+fmt.Sprintf(form, period)+`"`) }
					_, ofPeriod := parse(write("0h6m"))
					_, ofWord := parse(write("0h6x"))
					if ofPeriod != nil || ofWord == nil || fieldsOfMinutes[field] != "" {
						continue
					}
					checked++
					if _, err := w.parse(write("6m")).Apply(t.Context(), w.c); !strings.Contains(fmt.Sprint(err), "6m is ambiguous") {
						t.Errorf("%s: %v", write("6m"), err)
					}
				}
			}
		}
	}
	if t.Logf("%d fields", checked); checked == 0 {
		t.Error("no field takes a period")
	}
}
