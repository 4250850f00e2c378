package iam

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
)

// TestReferenceListsEveryAction closes a chain: TestIAM of integration/sts calls every action of that page.
func TestReferenceListsEveryAction(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/iam.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "## Actions\n\n")
	table, _, _ := strings.Cut(section, "\n\n")
	var listed []string
	for _, match := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(table, -1) {
		listed = append(listed, match[1])
	}
	if slices.Sort(listed); !slices.Equal(listed, slices.Sorted(maps.Keys(actions))) {
		t.Errorf("the page has\n%v\nand the table has\n%v", listed, slices.Sorted(maps.Keys(actions)))
	}
}

// FuzzParameters: whatever passes the check is known to the action, and what does not gets a refusal for the client.
func FuzzParameters(f *testing.F) {
	for _, seed := range []string{
		"UserName=a&Tags.member.1.Key=k&Tags.member.1.Value=", "UserName=a&Tags=", "UserName=a&Tags=x", "UserName.member.1=a",
		"UserName=a&PermissionsBoundary=x", "UserName=a&Tags.1.Key=k", "MaxItems=0&Marker=%21", "Marker=YQ&MaxItems=2",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		params, err := awsquery.Parse(text)
		if err != nil {
			return
		}
		r := &request{params: params}
		_, tagsErr := r.tags(user)
		p, pageErr := r.page()
		checkErr := actions["CreateUser"].checkParams("CreateUser", params)
		for _, err := range []error{tagsErr, pageErr, checkErr} {
			if err != nil && (awsquery.AsRefusal(err) == nil || len(err.Error()) > 2048) {
				t.Fatalf("no short refusal: %v", err)
			}
		}
		if pageErr == nil && (p.size < 1 || p.size > maxItems) {
			t.Fatalf("a page of %d items", p.size)
		}
		known := regexp.MustCompile(`^((Action|Version|UserName|Path|Tags)$|Tags\.member\.|X-Amz-)`)
		for name := range params {
			if checkErr == nil && (!known.MatchString(name) || params["UserName"] == "") {
				t.Fatalf("%q has passed", text)
			}
		}
	})
}
