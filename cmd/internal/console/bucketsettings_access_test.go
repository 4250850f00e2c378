//go:build scenarios

package console_test

import (
	"html"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// addressOf returns the first link or form of the settings page whose address continues with suffix.
func (s settingsSite) addressOf(suffix string) string {
	s.Helper()
	p := s.Get(s.url("")).Expect(200)
	found := regexp.MustCompile(`"(` + regexp.QuoteMeta(s.url(suffix)) + `[^"]*)"`).FindStringSubmatch(html.UnescapeString(p.Body))
	if found == nil {
		s.Fatalf("the page has no address with %s: %s", suffix, p.Text())
	}
	return found[1]
}

func testPublicReading(s settingsSite) {
	keys, err := s3.NewClusterKeys(s.Context(), s.client)
	s.must(err)
	gateway, err := s3.New(s3.Config{Client: s.client, Keys: keys, AllowPublic: true})
	s.must(err)
	server := httptest.NewServer(gateway)
	defer server.Close()
	names := []string{"img/a", "img/denied", "img-private/a", "a b/<c>"}
	for _, name := range names {
		s.put(name)
	}
	expectReadable := func(want ...string) {
		s.Helper()
		var got []string
		for _, name := range append(names, "?list-type=2") {
			if consoletest.NewBrowser(s.T, server.URL).Get("/"+s.bucket+"/"+name).Status == http.StatusOK {
				got = append(got, name)
			}
		}
		if !reflect.DeepEqual(got, want) {
			s.Fatalf("anybody can read %q, not %q", got, want)
		}
	}
	set := func(reading, folders string) *consoletest.Page {
		return s.Post(s.addressOf("/public"), "reading", reading, "folders", folders)
	}

	s.Get(s.url("")).Expect(200, "with the region us-east-1", s.console.S3, "but not list them. Off")
	stale := s.addressOf("/public")
	for _, folders := range []string{"", "/", "img/*", "${aws:username}/", "a?"} {
		set("folders", folders).Expect(400)
	}
	set("", "").Expect(400)
	expectReadable()
	set("all", "ignored").Expect(200, "All objects", "--allow-public")
	expectReadable(names...)
	s.Post(stale, "reading", "off").Expect(412, "changed this since")
	set("folders", "/img\r\n\r\na b/\r\n").Expect(200, "Some folders a b/ img/")
	expectReadable("img/a", "img/denied", "a b/<c>")
	set("off", "img/").Expect(200, "Turned off public reading", "has no policy")
	expectReadable()

	store := func(kind pb.SettingKind, m interface{ MarshalVT() ([]byte, error) }) {
		value, err := m.MarshalVT()
		s.must(err)
		_, err = s.client.SetBucket(s.Context(), s.bucket, client.BucketChange{Settings: &client.Settings{{Kind: kind, Value: value}}})
		s.must(err)
	}
	store(pb.SettingKind_SETTING_KIND_ACL, &pb.ACL{Entries: []*pb.ACLEntry{{Grantee: protocol.Everybody, Permission: protocol.PermissionRead}}})
	s.Get(s.url("")).Expect(200, "ACL gives access to anybody").ExpectNo("but not list them. Off")

	// An imported policy keeps public ACLs without effect, so it stays until something else does that.
	s.must(s.client.SetBucketPolicy(s.Context(), s.bucket, `{"Id": "imported from MinIO", "Statement": `+
		`{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::`+s.bucket+`/img/*"}}`))
	set("off", "").Expect(400, "IgnorePublicAcls")
	s.Post(s.addressOf("/policy/remove")).Expect(400, "IgnorePublicAcls")
	private := `{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::` + s.bucket + `/*"}}`
	editor := strings.Replace(s.addressOf("/policy/remove"), "/remove", "", 1)
	s.Post(editor, "text", private).Expect(400, "IgnorePublicAcls")
	s.Post(editor, "text", "{").Expect(400).ExpectNo("IgnorePublicAcls")
	expectReadable("img/a", "img/denied")
	store(pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, &pb.PublicAccessBlock{IgnorePublicAcls: true})
	set("off", "").Expect(200, "Turned off public reading", "but not list them. Off")
	expectReadable()

	// The form finds a statement that was written by hand, and keeps those that it cannot write.
	statement := func(effect, resource, more string) string {
		return `{"Effect": "` + effect + `", "Principal": {"AWS": ["*"]}, "Action": ["s3:GetObject"], "Resource": "arn:aws:s3:::` + s.bucket + "/" + resource + `"` + more + "}"
	}
	s.must(s.client.SetBucketPolicy(s.Context(), s.bucket, `{"Id": "mine", "statement": [`+strings.Join([]string{
		statement("Allow", "img/*", `, "Sid": "Images"`),
		statement("Deny", "img/denied", ""),
		statement("Allow", "img-*", ""),
		statement("Allow", "*", `, "Condition": {"StringEquals": {"aws:Referer": "<nobody>"}}`),
	}, ",")+"]}"))
	s.Get(s.url("")).Expect(200, "Some folders img/", "has other public statements").ExpectNo(`value="all" checked`)
	set("all", "").Expect(200, `"Id": "mine"`, "<nobody>")
	expectReadable("img/a", "img-private/a", "a b/<c>")
	set("folders", "img").Expect(200, "is still public by another statement")
	set("off", "").Expect(200, "is still public by another statement")
	expectReadable("img-private/a")

	address := s.addressOf("/public")
	for _, grant := range []string{"read,list:", "read,write,list:"} {
		s.console.SignIn(s.console.CreateKey(grant+s.bucket)).Post(address, "reading", "all").Expect(403)
	}
	expectReadable("img-private/a")
}

func testCORS(s settingsSite) {
	stored, err := s3.OpenBucket(s.client, s.bucket)
	s.must(err)
	expect := func(want ...s3.CORSRule) {
		s.Helper()
		if got, err := stored.CORS(s.Context()); err != nil || !reflect.DeepEqual(got, s3.CORS(want)) {
			s.Fatalf("the rules are %+v, not %+v: %v", got, want, err)
		}
	}
	preflight := func(method string) *consoletest.Page {
		return consoletest.NewBrowser(s.T, s.console.S3).Do(http.MethodOptions, "/"+s.bucket+"/a", nil,
			"Origin", "https://app.example.com", "Access-Control-Request-Method", method)
	}

	add := s.addressOf("/cors?rule=0")
	s.Get(add).Expect(200, "New CORS rule")
	for text, form := range map[string][]string{
		"must look like":      {"origins", "app.example.com", "method", "GET"},
		"with no path":        {"origins", "https://app.example.com/shop", "method", "GET"},
		"at least one origin": {"origins", "*"},
		"must be GET":         {"origins", "*", "method", "PATCH"},
		"number of seconds":   {"origins", "*", "method", "GET", "max-age", "-1"},
	} {
		s.Post(add, form...).Expect(400, text)
	}
	preflight("PUT").Expect(403)
	s.Post(add, "origins", "https://App.example.com/\r\n", "method", "PUT", "headers", "*", "expose-headers", "ETag, Date", "max-age", "0").
		Expect(200, "Saved the CORS rule", "https://app.example.com PUT *")
	first := s3.CORSRule{
		AllowedOrigin: []string{"https://app.example.com"}, AllowedMethod: []string{"PUT"}, AllowedHeader: []string{"*"},
		ExposeHeader: []string{"ETag", "Date"}, MaxAgeSeconds: new(0),
	}
	expect(first)
	preflight("PUT").Expect(200)
	preflight("DELETE").Expect(403)
	if p := s.Get(s.addressOf("/cors?rule=0")); !strings.Contains(p.Body, `name="max-age" value="0"`) {
		s.Errorf("the form has lost the cache time: %s", p.Body)
	}

	// Another client adds a rule in front, so the positions on the page are out of date.
	staleRemoval := s.addressOf("/cors/remove")
	other := s3.CORSRule{ID: "by-aws", AllowedOrigin: []string{"null"}, AllowedMethod: []string{"GET"}}
	s.must(stored.SetCORS(s.Context(), s3.CORS{other, first}))
	s.Post(staleRemoval).Expect(412, "changed this since")
	s.Post(add, "origins", "*", "method", "GET").Expect(412)
	s.Post(s.addressOf("/cors?rule=0"), "origins", "null", "method", "HEAD").Expect(200)
	other.AllowedMethod = []string{"HEAD"}
	expect(other, first)

	removal := s.addressOf("/cors/remove")
	for _, position := range []string{"rule=2", "rule=3", "rule=-1", "rule=x"} {
		s.Post(strings.Replace(removal, "rule=0", position, 1)).Expect(404, "no CORS rule")
	}
	s.console.SignIn(s.console.CreateKey("read,write,list:" + s.bucket)).Post(removal).Expect(403)
	s.Post(removal).Expect(200, "Removed the CORS rule")
	expect(first)
	s.Post(s.addressOf("/cors/remove")).Expect(200, "The bucket has no rules")
	expect()
}
