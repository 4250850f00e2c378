//go:build scenarios

package miniowire

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

const (
	notXML         = `{"TagSet": []}`
	historyActions = 30
)

// history is the requests to one bucket, before and after an upgrade.
type history struct {
	before, after []request
	old, upgraded store
}

// cut returns a history whose upgrade comes before steps[at].
func (t teller) cut(steps []request, at int) *history {
	steps = slices.Concat([]request{call("PUT", "/$BUCKET")}, steps, []request{call("GET", "/$BUCKET?versions"), call("GET", "/$BUCKET?uploads")})
	how := pick(t, signings...)
	for i, r := range steps {
		if r.signing == "" {
			steps[i].signing = r.chooseSigning(how)
		}
	}
	return &history{before: steps[:at+1], after: steps[at+1:]}
}

// tellOfApplications has programs that each write their folder in one way, as backup programs do.
func (t teller) tellOfApplications() *history {
	folders := []string{pick(t, "/laptop/", "//laptop/", "/home//laptop/"), "docs/"}
	var steps []request
	for _, folder := range folders {
		steps = append(steps, put(pathOf(folder+"config")))
	}
	return t.tellOfActions(steps, func() string { return pick(t, folders...) + pick(t, "", "data/", "locks/") + pick(t, "1", "2", "é 3") })
}

func (t teller) tellOfAnyNames() *history {
	return t.tellOfActions(nil, func() string { return t.lengthen(pick(t, "a", "b", "c/a", "c/d/e")) })
}

func pathOf(name string) string { return "/$BUCKET/" + sigv4.Escape(name, true) }

func (t teller) tellOfActions(first []request, drawName func() string) *history {
	steps := first
	for range historyActions {
		steps = append(steps, t.tellOfAction(drawName(), drawName())...)
	}
	for i := range steps {
		steps[i].signing = pick(t, headerV4, presignedV4)
	}
	return t.cut(steps, len(first)+t.IntN(historyActions))
}

func (t teller) tellOfAction(name, other string) []request {
	path := pathOf(name)
	upload := put(path, pick(t, "x-amz-meta-a: b", "x-amz-tagging: a=b", "Content-Type: a/b", "If-None-Match: *"))
	upload.body = fmt.Sprint("content ", t.Uint32())
	prefix := pick(t, name, name[:strings.LastIndex(name, "/")+1], "")
	list := call("GET", "/$BUCKET?prefix="+sigv4.Escape(prefix, false)+pick(t, "", "&list-type=2", "&versions", "&delimiter=%2F", "&max-keys=1"))
	parts := t.upload("x")
	for i := range parts {
		_, query, _ := strings.Cut(parts[i].target, "?")
		parts[i].target = path + "?" + query
	}
	tags := fmt.Sprintf("<Tagging><TagSet><Tag><Key>a</Key><Value>%d</Value></Tag></TagSet></Tagging>", t.Uint32())
	versioning := "<VersioningConfiguration><Status>" + pick(t, "Enabled", "Suspended") + "</Status></VersioningConfiguration>"
	return pick(t, [][]request{
		{upload},
		{upload, list},
		{list},
		{post("/$BUCKET", name, "Content-Type: a/b")},
		parts,
		{call("PUT", path, "x-amz-copy-source: "+pathOf(other))},
		{call(pick(t, "GET", "HEAD"), path)},
		{call("GET", path, "Range: bytes=1-2"), call("GET", pathOf(other)+"?tagging")},
		{pick(t, call("DELETE", path), deleteMany(name, other))},
		{withXML("PUT", pick(t, path, "/$BUCKET")+"?tagging", tags), call("GET", "/$BUCKET?tagging")},
		{pick(t, withXML("PUT", "/$BUCKET?versioning", versioning), call("GET", "/$BUCKET?versioning"))},
	}...)
}
