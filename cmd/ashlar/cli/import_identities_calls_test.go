package cli_test

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
)

// s3Call is METHOD PATH?QUERY, then headers as NAME=VALUE, and a body that begins with <. These words stand for
// something new each time: {n} for a number, {public}, {secret} and {locked} for the name of such an object, {version} for its
// version, and {upload} for the id of an upload.
type s3Call string

// comparedStore is MinIO or a gateway. root may do everything in it.
type comparedStore struct {
	endpoint string
	root     s3.OneKey
	names    atomic.Int64
}

// withoutKeepAlive is for MinIO, which may close a connection once it has refused a request.
var withoutKeepAlive = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func (s *comparedStore) send(ctx context.Context, call string, key s3.OneKey) (*s3test.Answer, error) {
	f := strings.Fields(call)
	path, query, _ := strings.Cut(f[1], "?")
	q := s3test.Request{Method: f[0], Path: path, Header: http.Header{}}
	q.Query, _ = url.ParseQuery(query)
	for _, more := range f[2:] {
		if name, value, _ := strings.Cut(more, "="); more[0] != '<' {
			q.Header.Set(name, value)
		} else {
			sum := md5.Sum([]byte(more))
			q.Body = []byte(more)
			q.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
		}
	}
	ans, err := (&s3test.Client{Endpoint: s.endpoint, Key: key, HTTP: withoutKeepAlive}).Do(ctx, q)
	if err == nil && (ans.Status == http.StatusInternalServerError || ans.Status == http.StatusServiceUnavailable || key == s.root && ans.Status == http.StatusForbidden) {
		err = fmt.Errorf("%d %s", ans.Status, ans.Body)
	}
	if err != nil {
		return nil, fmt.Errorf("%s of %s at %s: %w", call, key.ID, s.endpoint, err)
	}
	return ans, nil
}

// sendAsRoot returns the id of the version or the upload that a call has made.
func (s *comparedStore) sendAsRoot(ctx context.Context, format string, args ...any) (string, error) {
	call := fmt.Sprintf(format, args...)
	ans, err := s.send(ctx, call, s.root)
	if err != nil {
		return "", err
	} else if ans.Status != http.StatusOK {
		return "", fmt.Errorf("%s at %s: %s", call, s.endpoint, ans.Body)
	}
	var upload struct {
		ID string `xml:"UploadId"`
	}
	if xml.Unmarshal(ans.Body, &upload) == nil {
		return upload.ID, nil
	}
	return ans.Header.Get("X-Amz-Version-Id"), nil
}

func inDays(n int) string { return time.Now().UTC().AddDate(0, 0, n).Format(time.RFC3339) }

func lockForDays(n int) string {
	return "x-amz-object-lock-mode=GOVERNANCE x-amz-object-lock-retain-until-date=" + inDays(n)
}

// prepare makes what the words of a call stand for, and replaces them.
func (s *comparedStore) prepare(ctx context.Context, c s3Call) (call string, err error) {
	n := fmt.Sprint(s.names.Add(1))
	call = strings.ReplaceAll(string(c), "{n}", n)
	for word, headers := range map[string]string{"{public}": "x-amz-tagging=level=public", "{secret}": "x-amz-tagging=level=secret", "{locked}": lockForDays(5)} {
		if strings.Contains(call, word) {
			call = strings.ReplaceAll(call, word, n)
			path, _, _ := strings.Cut(strings.Fields(call)[1], "?")
			version, err := s.sendAsRoot(ctx, "PUT %s %s <new/>", path, headers)
			return strings.ReplaceAll(call, "{version}", version), err
		}
	}
	if strings.Contains(call, "{upload}") {
		path, _, _ := strings.Cut(strings.Fields(call)[1], "?")
		id, err := s.sendAsRoot(ctx, "POST %s?uploads", path)
		return strings.ReplaceAll(call, "{upload}", url.QueryEscape(id)), err
	}
	return call, nil
}

// refusal is also in a response of 200 to a delete of several objects.
var refusal = regexp.MustCompile(`<Code>(AccessDenied|InvalidAccessKeyId)</Code>`)

func (s *comparedStore) allows(ctx context.Context, c s3Call, key s3.OneKey) (bool, error) {
	call, err := s.prepare(ctx, c)
	if err != nil {
		return false, err
	}
	ans, err := s.send(ctx, call, key)
	return err == nil && ans.Status != http.StatusForbidden && !refusal.Match(ans.Body) && (call != "GET /?" || strings.Contains(string(ans.Body), "<Bucket>")), err
}

// fillBuckets stores objects in MinIO, and returns requests about them. None changes what another is decided by.
func fillBuckets(t *testing.T, endpoint string) (calls []s3Call) {
	add := func(format string, args ...any) { calls = append(calls, s3Call(fmt.Sprintf(format, args...))) }
	do := func(format string, args ...any) string {
		version, err := (&comparedStore{endpoint: endpoint, root: sourceKey}).sendAsRoot(t.Context(), format, args...)
		if err != nil {
			t.Fatal(err)
		}
		return version
	}
	const tags = "<Tagging><TagSet><Tag><Key>level</Key><Value>%s</Value></Tag></TagSet></Tagging>"
	add("GET /?")
	add("PUT /team-new{n}")
	add("PUT /team-new{n} x-amz-bucket-object-lock-enabled=true")
	for _, bucket := range []string{"finance", "people", "team-red", "app-logs"} {
		do("PUT /%s x-amz-bucket-object-lock-enabled=true", bucket)
		for query := range strings.FieldsSeq("list-type=2&prefix= prefix=alice/ prefix=bob/&delimiter=/ prefix=source/ versions&prefix= uploads location versioning tagging acl policy policyStatus lifecycle object-lock notification encryption cors") {
			add("GET /%s?%s", bucket, query)
		}
		for _, query := range []string{"", "tagging", "policy", "lifecycle"} {
			add("DELETE /%s?%s", bucket, query)
		}
		add("HEAD /%s", bucket)
		add("PUT /%s", bucket)
		add("PUT /%s?tagging "+tags, bucket, "x")
		add("PUT /%s?acl x-amz-acl=private", bucket)
		add("PUT /%s?versioning <VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>", bucket)
	}
	for query := range strings.FieldsSeq("list-type=2 delimiter=/ prefix=&delimiter=/ prefix=alice/&max-keys=5 prefix=alice/&max-keys=500 versions&prefix=alice/ uploads&prefix=alice/ replication website accelerate logging requestPayment") {
		add("GET /people?%s", query)
	}
	add("DELETE /people?encryption")
	add("PUT /people?notification <NotificationConfiguration></NotificationConfiguration>")
	add("PUT /people?object-lock <ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
	add("PUT /people?lifecycle <LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>none/</Prefix></Filter><Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>")
	for i, folder := range strings.Fields("finance/2026 finance/audit people/alice people/bob people/source people/alice-home team-red/a app-logs/a people/app-logs") {
		level, name := []string{"public", "secret"}[i%2], "/"+folder+"/file"
		old := do("PUT %s x-amz-tagging=level=%s <old/>", name, level)
		do("PUT %s x-amz-tagging=level=%s <new/>", name, level)
		for _, query := range []string{"", "versionId=" + old, "tagging", "tagging&versionId=" + old, "acl", "retention", "legal-hold"} {
			add("GET %s?%s", name, query)
		}
		add("HEAD %s", name)
		add("PUT %s?tagging "+tags, name, level)
		add("PUT %s?acl x-amz-acl=private", name)
		add("PUT %s?legal-hold <LegalHold><Status>OFF</Status></LegalHold>", name)
		add("PUT %s.{n} <new/>", name)
		add("PUT %s.{n} x-amz-acl=private x-amz-tagging=level=public <new/>", name)
		add("PUT %s.{n} x-amz-copy-source=/finance/2026/file", name)
		add("POST %s.{n}?uploads", name)
		add("DELETE %s.{n}", name)
		add("DELETE %s.{n}?versionId=%s", name, old)
		bucket, rest, _ := strings.Cut(folder, "/")
		const deletion = "POST /%s?delete <Delete><Object><Key>%s/{n}</Key>%s</Object></Delete>"
		add(deletion, bucket, rest, "")
		if folder != "finance/2026" && folder != "people/alice" {
			continue
		}
		add(deletion, bucket, rest, "<VersionId>"+old+"</VersionId>")
		for _, call := range []string{
			"GET NAME referer=https://app.example/page", "GET NAME user-agent=backup/1", "GET NAME?attributes x-amz-object-attributes=ETag", "GET NAME.missing", "HEAD NAME.missing",
			"GET NAME.{secret}", "GET NAME.{secret}?attributes x-amz-object-attributes=ETag",
			"PUT NAME.{public}?tagging " + fmt.Sprintf(tags, "secret"), "PUT NAME.{secret}?tagging " + fmt.Sprintf(tags, "public"),
			"DELETE NAME.{public}?tagging", "DELETE NAME.{secret}?tagging", "DELETE NAME.{public}", "DELETE NAME.{secret}?versionId={version}",
			"PUT NAME.{secret} <new/>", "PUT NAME.{n} x-amz-tagging=level=secret&team=red <new/>", "PUT NAME.{n} x-amz-storage-class=REDUCED_REDUNDANCY <new/>",
			"PUT NAME.{n} x-amz-copy-source=finance/audit/file", "PUT NAME.{n} x-amz-copy-source=/finance/audit/file x-amz-tagging-directive=REPLACE x-amz-tagging=level=public",
			"PUT NAME.{n} x-amz-copy-source=NAME?versionId=" + old + " x-amz-metadata-directive=REPLACE",
			"POST NAME.{n}?uploads x-amz-tagging=level=public", "PUT NAME.{n}?uploadId={upload}&partNumber=1 <part/>", "GET NAME.{n}?uploadId={upload}", "DELETE NAME.{n}?uploadId={upload}",
			"PUT NAME.{n}?uploadId={upload}&partNumber=1 x-amz-copy-source=/finance/audit/file",
			"PUT NAME.{n} " + lockForDays(5) + " <new/>", "PUT NAME.{n} " + lockForDays(50) + " <new/>", "PUT NAME.{n} x-amz-object-lock-legal-hold=ON <new/>",
			"PUT NAME.{locked}?retention <Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" + inDays(8) + "</RetainUntilDate></Retention>",
			"PUT NAME.{locked}?retention <Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" + inDays(50) + "</RetainUntilDate></Retention>",
			"PUT NAME.{locked}?retention x-amz-bypass-governance-retention=true <Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" + inDays(2) + "</RetainUntilDate></Retention>",
			"DELETE NAME.{locked}?versionId={version} x-amz-bypass-governance-retention=true",
		} {
			add("%s", strings.ReplaceAll(call, "NAME", name))
		}
	}
	return calls
}
