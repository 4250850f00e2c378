//go:build scenarios

package console_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
)

// fieldsWithoutMinutes are the typed fields in which 6m has no second meaning, by their reasons.
var fieldsWithoutMinutes = map[string][]string{
	"it takes a number, or whole days": {
		"abort-uploads-after", "days", "expire-after", "expire-noncurrent-after", "expire-on", "keep-noncurrent", "max-age", "period",
	},
	"it takes a size": {"after", "larger", "larger-than", "smaller", "smaller-than"},
	"it takes names or a document": {
		"allow", "bucket", "confirm", "expose-headers", "folders", "hash", "headers", "id", "name", "origins", "owner", "policy", "prefix",
		"q", "tag", "tag-key", "tag-value", "text", "to", "user", "who", "{{.Field}}",
	},
	"it is a limit or a field of an identity, whose only period is at least an hour": {"{{.Name}}"},
	"it is a setting of a bucket, and those are checked by their list":               {"value"},
}

// listTypedFields returns the names of the fields in all templates into which users type.
func listTypedFields(t *testing.T) (names []string) {
	field := regexp.MustCompile(`<(?:input|textarea)\b[^>]*?\bname="([^"]+)"[^>]*>`)
	notTyped := regexp.MustCompile(`type="(hidden|checkbox|radio|password|file)"`)
	files, err := filepath.Glob("*/templates/*.html")
	consoletest.Must(t, err)
	for _, file := range files {
		page, err := os.ReadFile(file)
		consoletest.Must(t, err)
		for _, match := range field.FindAllStringSubmatch(string(page), -1) {
			if !notTyped.MatchString(match[0]) {
				names = append(names, match[1])
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestEveryFormRefusesLoneMinutes(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	operator := c.SignInOperator()
	_, err := c.Client.CreateBucket(t.Context(), "docs", client.BucketChange{})
	consoletest.Must(t, err)

	names := listTypedFields(t)
	for _, exempt := range fieldsWithoutMinutes {
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(exempt, name) })
	}
	if len(names) == 0 {
		t.Error("no field takes a period")
	}
	for _, name := range names {
		operator.Get(web.BucketURL("docs", "", name, "6m")).Expect(400, "6m is ambiguous")
	}

	for _, s := range bucketsetting.All {
		accepts := func(value string) bool { return s.ParseFlag(value, &client.BucketChange{}) == nil }
		for value, broken := range map[string]string{"6m": "6x", "every=6m,last=1": "every=6x,last=1"} {
			if accepts(value) && !accepts(broken) && !accepts("6MiB") {
				names = append(names, s.Name)
				operator.Post(web.BucketURL("docs", "/settings/"+s.Name), "value", value).Expect(400, "6m is ambiguous")
			}
		}
	}
	t.Logf("%d fields: %q", len(names), names)
}
