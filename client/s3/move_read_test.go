package s3_test

import (
	"context"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

// unmoved is a cluster with the settings of a MinIO, and none of its objects. The test moves those by hand.
type unmoved struct {
	*granted
	folders []string
	seen    []miniotest.Seen
	move    *moving.Move
	site    site
}

func newUnmoved(t *testing.T, fixture string) *unmoved {
	folders, seen := miniotest.Unpack(t, fixture)
	return serveUnmoved(t, folders, seen)
}

func serveUnmoved(t *testing.T, folders []string, seen []miniotest.Seen) *unmoved {
	u := &unmoved{granted: newGranted(t), folders: folders, seen: seen}
	store, err := miniofolder.Open(t.Context(), miniofolder.Config{Folders: folders, KMSKey: miniotest.KMSKey})
	u.noError(err)
	u.move, err = moving.Open(t.Context(), moving.Config{Client: u.c, Store: store})
	u.noError(err)
	settings := u.importer()
	settings.OnlySettings = true
	u.noError(settings.Run(t.Context()))
	u.server = u.listen(u.gateway(s3.Config{Client: u.c, AllowPublic: true, Move: u.move}))
	u.site = site{u.world, "plain", u.serveWebsites(u.c, s3.Config{AllowPublic: true, Move: u.move})}
	return u
}

func (u *unmoved) ctx() context.Context { return moving.Context(u.t.Context()) }

func (u *unmoved) importer() s3.Import {
	return s3.Import{
		Client: u.c, Source: s3.ImportSource{MinIO: &s3.MinIOFolders{Folders: u.folders, KMSKey: miniotest.KMSKey}}, AllowUnencrypted: true,
		Move: u.move,
		Problem: func(p s3.ImportProblem) {
			if p.LacksData {
				u.t.Errorf("%+v", p)
			}
		},
	}
}

func (u *unmoved) copy(bucket, prefix string) {
	u.t.Helper()
	u.noError(u.importer().Run(u.ctx(), s3.ImportPlace{Bucket: bucket, Prefix: prefix}))
}

// pass advances the cursor, and frees the names that are Ashlar's then.
func (u *unmoved) pass(bucket, name string) {
	u.t.Helper()
	u.noError(u.move.Pass(u.ctx(), moving.Position{Bucket: bucket, Name: name}))
	u.noError(u.move.AwaitViews(u.ctx()))
	read := u.move.ListRead()
	for _, v := range u.seen {
		isAshlars, err := u.move.IsAshlars(u.ctx(), v.Bucket, v.Name)
		u.noError(err)
		if isAshlars && !slices.Contains(read, v.Bucket+"/"+v.Name) {
			o, _ := u.move.Store().Object(u.ctx(), v.Bucket, v.Name) // It may be gone already.
			for _, path := range o.Files() {
				u.noError(os.Remove(path))
			}
		}
	}
}

// probe is a request whose response must not change while the objects move.
type probe struct {
	// sender is a key of unmoved.senders.
	sender, method, path string
	header               []string
}

// opaqueElements matches what differs between two requests, and the marker that is opaque to clients.
var opaqueElements = regexp.MustCompile(`<(RequestId|HostId|NextVersionIdMarker)>[^<]*`)

func summarize(r reply) string {
	for _, name := range []string{"Date", "X-Amz-Request-Id", "X-Amz-Id-2"} {
		r.header.Del(name)
	}
	if r.header.Get("Content-Type") == "application/xml" {
		r.header.Del("Content-Length")
		return fmt.Sprint(r.status, r.header, opaqueElements.ReplaceAllString(r.body, ""))
	}
	return fmt.Sprint(r.status, r.header, hashHex(r.body))
}

const (
	byTag = `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":["s3:GetObject","s3:GetObjectTagging"],"Resource":"arn:aws:s3:::*","Condition":{"StringEquals":{"s3:ExistingObjectTag/team":"later"}}},
		{"Effect":"Allow","Action":["s3:GetObject","s3:GetObjectLegalHold"],"Resource":"arn:aws:s3:::locked/*"},
		{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::*","Condition":{"StringEquals":{"s3:ExistingObjectTag/b":"x y"}}},
		{"Effect":"Allow","Action":"s3:ListBucket","Resource":["arn:aws:s3:::plain","arn:aws:s3:::versioned"]}]}`
	exceptByTag = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::*"},
		{"Effect":"Deny","Action":["s3:GetObject","s3:GetObjectVersion"],"Resource":"arn:aws:s3:::*","Condition":{"Null":{"s3:ExistingObjectTag/a":"false"}}}]}`
	publicByTag = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::plain/dir*"},
		{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::plain/*","Condition":{"StringEquals":{"s3:ExistingObjectTag/a":"1"}}}]}`
)

func (u *unmoved) senders() map[string]func(method, path, body string, header ...string) reply {
	u.must(204, "PUT", "/plain?policy", publicByTag)
	u.must(200, "PUT", "/plain?website", strings.NewReplacer("index.html", "a", "404.html", "dir0").Replace(plainWebsite))
	return map[string]func(method, path, body string, header ...string) reply{
		"root": u.do, "anonymous": u.anonymous,
		"by tag": u.as(u.newKeyWithPolicy("", byTag)).do, "except by tag": u.as(u.newKeyWithPolicy("", exceptByTag)).do,
		"visitor": func(method, path, _ string, header ...string) reply {
			got, err := u.site.fetch(method, path, header...)
			u.noError(err)
			return got
		},
	}
}

func (u *unmoved) probeObjects() (probes []probe) {
	absent := []miniotest.Seen{{Bucket: "plain", Name: "absent"}, {Bucket: "plain", Name: "dir__XLDIR__"}, {Bucket: "versioned", Name: "a", ID: "absent"}}
	for _, v := range slices.Concat(u.seen, absent) {
		isSampled := slices.Contains([]string{"a", "absent", "deleted", "dir/", "headers", "parts-composite", "strict"}, v.Name) && v.Bucket != "suspended"
		if !isSampled && !tier.Includes(tier.Full) {
			continue
		}
		add := func(sender, method, query string, header ...string) {
			probes = append(probes, probe{sender, method, "/" + v.Bucket + "/" + v.Name + "?" + query, header})
		}
		version := "versionId=" + v.ID
		if v.ID == "" {
			version = ""
		}
		for _, sender := range []string{"root", "anonymous", "by tag", "except by tag"} {
			add(sender, "HEAD", "")
			add(sender, "GET", version, "X-Amz-Checksum-Mode", "ENABLED")
			add(sender, "GET", "tagging")
		}
		for _, query := range []string{"tagging", "retention", "legal-hold", "acl", "partNumber=2"} {
			add("root", "GET", version+"&"+query, "X-Amz-Checksum-Mode", "ENABLED")
		}
		add("root", "HEAD", "partNumber=1", "X-Amz-Checksum-Mode", "ENABLED")
		add("root", "GET", "attributes", "X-Amz-Object-Attributes", "ETag,Checksum,ObjectParts,StorageClass,ObjectSize")
		add("root", "GET", "", "Range", fmt.Sprintf("bytes=%d-%d", v.Size/2, v.Size/2+70_000))
		add("root", "GET", "", "Range", "bytes=-800", "If-Range", `"`+v.ETag+`"`)
		add("root", "GET", "", "If-None-Match", `"`+v.ETag+`"`)
		add("root", "GET", "", "If-Unmodified-Since", "Thu, 01 Jan 2015 00:00:00 GMT")
	}
	for _, path := range []string{"/headers", "/large", "/dir", "/dir/", "/dir.x", "/dir-absent"} {
		probes = append(probes, probe{"visitor", "GET", path, nil}, probe{"visitor", "HEAD", path, []string{"Range", "bytes=0-0"}})
	}
	return probes
}

func textOf(element, body string) string {
	_, rest, _ := strings.Cut(body, "<"+element+">")
	text, _, _ := strings.Cut(rest, "<")
	return html.UnescapeString(text)
}

// listPages returns the paths of all pages of a listing, and their bodies.
func (u *unmoved) listPages(path string) (paths, bodies []string) {
	for marker := ""; ; {
		body := u.must(200, "GET", path+marker, "").body
		paths, bodies = append(paths, path+marker), append(bodies, body)
		if textOf("IsTruncated", body) != "true" {
			return paths, bodies
		}
		marker = ""
		for parameter, element := range map[string]string{
			"marker": "NextMarker", "continuation-token": "NextContinuationToken", "key-marker": "NextKeyMarker", "version-id-marker": "NextVersionIdMarker",
		} {
			if text := textOf(element, body); text != "" {
				marker += "&" + parameter + "=" + url.QueryEscape(text)
			}
		}
	}
}

// probeListings keeps the markers that it gets now, so later they continue a listing whose names have changed their owner.
func (u *unmoved) probeListings() (probes []probe) {
	for _, bucket := range u.move.Buckets() {
		for _, kind := range []string{"list-type=1", "list-type=2&fetch-owner=true", "versions"} {
			for _, query := range []string{
				"metadata=true", "max-keys=0", "max-keys=3", "max-keys=2&delimiter=/", "max-keys=1&delimiter=l", "delimiter=-&prefix=s", "prefix=dir/",
				"prefix=outer&delimiter=/&max-keys=1", "prefix=../plain/", "delimiter=/&marker=dir/a&start-after=dir/a&key-marker=dir/a",
			} {
				isLong := bucket == "plain" && (query == "max-keys=3" || query == "max-keys=1&delimiter=l")
				if isLong && !tier.Includes(tier.Full) {
					continue
				}
				paths, _ := u.listPages("/" + bucket + "?" + strings.TrimPrefix(kind+"&"+query, "list-type=1&"))
				for _, path := range paths {
					probes = append(probes, probe{"root", "GET", path, nil})
				}
			}
			probes = append(probes, probe{"by tag", "GET", "/" + bucket + "?" + strings.TrimPrefix(kind, "list-type=1"), nil})
		}
		probes = append(probes, probe{"anonymous", "GET", "/" + bucket, nil}, probe{"except by tag", "GET", "/" + bucket + "?metadata=true", nil})
	}
	return probes
}

func TestUnmovedNamesAreServedAsAfterTheMove(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, fixture := range []string{"one-drive", "four-drives", "two-pools"}[:tier.Pick(1, 3, 3)] {
		t.Run(fixture, func(t *testing.T) { compareStages(t, newUnmoved(t, fixture)) })
	}
}

func compareStages(t *testing.T, u *unmoved) {
	for _, path := range []string{"plain/dir/new", "plain/new/a", "plain/zz", "versioned/b", "suspended/del-new"} {
		u.must(200, "PUT", "/"+path, "written by a client")
	}
	senders, probes := u.senders(), slices.Concat(u.probeObjects(), u.probeListings())
	before, statuses := make([]string, len(probes)), map[string]int{}
	for i, p := range probes {
		got := senders[p.sender](p.method, p.path, "", p.header...)
		before[i] = summarize(got)
		statuses[fmt.Sprint(p.sender, " ", got.status)]++
	}
	for _, outcome := range []string{
		"root 206", "root 304", "root 405", "root 412", "anonymous 200", "by tag 200", "by tag 403", "by tag 404", "except by tag 403", "visitor 200", "visitor 302",
	} {
		if statuses[outcome] == 0 {
			t.Errorf("no request ends in %q: %v", outcome, statuses)
		}
	}
	compare := func(stage string) {
		differing := 0
		for i, p := range probes {
			if got := summarize(senders[p.sender](p.method, p.path, "", p.header...)); got != before[i] {
				t.Errorf("%s, %v:\nwas %s\nis  %s", stage, p, before[i], got)
				differing++
			}
			if differing == 5 {
				t.FailNow()
			}
		}
	}

	for _, prefix := range []string{"copied", "dir.", "dir0", "dir/a", "headers", "outer/"} {
		u.copy("plain", prefix)
	}
	for _, bucket := range []string{"locked", "versioned", "suspended"} {
		u.copy(bucket, "")
	}
	for _, v := range u.seen {
		if v.Bucket == "versioned" && v.Latest {
			_, err := u.c.ImportDelete(u.ctx(), v.Bucket, v.Name, client.Import{VersionID: v.ID, Modified: v.Modified})
			u.noError(err)
		}
	}
	for _, name := range []string{"dir/", "dir0", "empty"} {
		u.noError(u.move.Keep(u.ctx(), "plain", name))
	}
	u.pass("plain", "headers")
	compare("with exceptions and half-copied histories")

	for _, bucket := range u.move.Buckets() {
		u.copy(bucket, "")
	}
	u.pass("zzz", "")
	for _, bucket := range u.move.Buckets() {
		u.noError(u.move.Finish(u.ctx(), bucket))
	}
	compare("after the move")
}

var listedKey = regexp.MustCompile(`<(Key|VersionId|CommonPrefixes><Prefix)>[^<]*`)

func TestListingsAreWholeWhileNamesMove(t *testing.T) {
	tier.Need(t, tier.Full)
	u := newUnmoved(t, "four-drives")
	list := func(path string) []string {
		_, bodies := u.listPages(path)
		return listedKey.FindAllString(strings.Join(bodies, ""), -1)
	}
	var listers sync.WaitGroup
	defer listers.Wait()
	moves, endMove := context.WithCancel(t.Context())
	defer endMove()
	for _, path := range []string{"/plain?list-type=2&max-keys=7", "/plain?delimiter=/", "/versioned?versions&max-keys=1", "/suspended?delimiter=l"} {
		want := list(path)
		listers.Go(func() {
			for isLast := false; !isLast; {
				isLast = moves.Err() != nil
				if got := list(path); !slices.Equal(got, want) {
					t.Errorf("%s: got %q, want %q", path, got, want)
					return
				}
			}
		})
	}
	for _, bucket := range u.move.Buckets() {
		for o, err := range u.move.Store().Objects(t.Context(), bucket, "") {
			u.noError(err)
			u.copy(bucket, o.Name)
			u.pass(bucket, o.Name)
		}
	}
}

func TestPrefixVanishesWithItsLastUnmovedName(t *testing.T) {
	u := newUnmoved(t, "one-drive")
	for _, name := range []string{"outer/inner", "outer/x/y"} {
		if body := u.must(200, "GET", "/plain?delimiter=/", "").body; !strings.Contains(body, "<Prefix>outer/<") {
			t.Fatalf("with %s, the listing is %s", name, body)
		}
		u.noError(u.move.Adopt(u.ctx(), "plain", name))
		u.must(404, "GET", "/plain/"+name, "")
	}
	if body := u.must(200, "GET", "/plain?delimiter=/", "").body; strings.Contains(body, "<Prefix>outer/<") || !strings.Contains(body, "<Key>outer<") {
		t.Errorf("the listing is %s", body)
	}
}

func TestUnreadableObjectFailsAlone(t *testing.T) {
	u := newUnmoved(t, "one-drive")
	list := func() []string {
		return listedKey.FindAllString(u.must(200, "GET", "/plain?metadata=true", "").body, -1)
	}
	want := list()
	parts, err := filepath.Glob(filepath.Join(u.folders[0], "plain/large/*/part.1"))
	u.noError(err)
	u.noError(os.Truncate(parts[0], 1<<20+100))
	u.noError(os.WriteFile(filepath.Join(u.folders[0], "plain/outer/xl.meta"), []byte("rubbish"), 0o600))

	for _, name := range []string{"large", "outer"} {
		got := u.must(500, "GET", "/plain/"+name, "", "Range", "bytes=-1")
		if !strings.Contains(got.body, "damaged") || strings.Contains(got.body, u.folders[0]) {
			t.Errorf("%s: %s", name, got.body)
		}
		if got := u.anonymous("GET", "/plain/"+name, ""); got.status != http.StatusForbidden {
			t.Errorf("%s without a key: %v", name, got)
		}
	}
	u.must(206, "GET", "/plain/large", "", "Range", "bytes=5-1000")
	u.must(200, "GET", "/plain/outer/inner", "")
	if got := list(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	if err := os.Symlink("absent", filepath.Join(u.folders[0], "plain/public/volume")); err != nil {
		t.Skip(err)
	}
	u.must(200, "GET", "/plain?delimiter=/", "")
	u.must(200, "GET", "/plain?prefix=public/&max-keys=1", "")
	u.must(500, "GET", "/plain?prefix=public/volume/", "")
}

func TestUnmovedObjectsWithCustomerKeys(t *testing.T) {
	tier.Need(t, tier.Full)
	server := miniotest.Start(t, miniotest.Config{Program: miniotest.FindProgram(t, "minio"), TLS: true, Compress: true})
	server.Do("PUT", "files", nil)
	key := miniotest.CustomerKeyHeaders([]byte(strings.Repeat("k", 32)))
	contents := server.WriteLarge("files/secret", key...)
	server.Stop()

	u := serveUnmoved(t, server.Folders, nil)
	u.server = httptest.NewTLSServer(u.gateway(s3.Config{Client: u.c, Move: u.move}))
	t.Cleanup(u.server.Close)
	for path, content := range contents {
		if u.must(200, "GET", "/"+path, "", key...).body != string(content) {
			t.Errorf("%s differs", path)
		}
		if u.must(206, "GET", "/"+path, "", append(key, "Range", "bytes=-250000")...).body != string(content[len(content)-250_000:]) {
			t.Errorf("the end of %s differs", path)
		}
		u.must(400, "GET", "/"+path, "")
		u.must(400, "HEAD", "/"+path, "", miniotest.CustomerKeyHeaders([]byte(strings.Repeat("x", 32)))...)
		u.must(200, "GET", "/"+path+"?tagging", "")
	}
}
