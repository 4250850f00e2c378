package s3_test

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	model "github.com/ashlar/ashlar/integration/versionmodel"
	"github.com/ashlar/ashlar/integration/wait"
)

const (
	versionHeader = "X-Amz-Version-Id"
	markerHeader  = "X-Amz-Delete-Marker"
)

// versionedBucket is a bucket of a gateway as a store for package versionmodel.
type versionedBucket struct {
	*world
	path string
}

func (w *world) newVersionedBucket(name, status string) versionedBucket {
	w.t.Helper()
	b := versionedBucket{w, "/" + name}
	if w.must(200, "PUT", b.path, ""); status != model.Off {
		b.SetVersioning(status)
	}
	return b
}

func versioningXML(inner string) string {
	return "<VersioningConfiguration>" + inner + "</VersioningConfiguration>"
}

func (b versionedBucket) SetVersioning(status string) {
	b.must(200, "PUT", b.path+"?versioning", versioningXML("<Status>"+status+"</Status>"))
}

// at returns the path of a version. query ends in "&" or is empty.
func (b versionedBucket) at(name, query, id string) string {
	if id != "" {
		query += "versionId=" + id
	}
	return b.path + "/" + name + "?" + strings.TrimSuffix(query, "&")
}

// find sends a request that succeeds, or is refused because it finds no object.
func (b versionedBucket) find(method, path, body string, header ...string) (got reply, found bool) {
	got = b.do(method, path, body, header...)
	if got.status >= 300 && !slices.Contains([]string{"NoSuchKey", "NoSuchVersion", "MethodNotAllowed", "InvalidRequest"}, got.code()) {
		b.t.Fatalf("%s %s: %d %s", method, path, got.status, got.body)
	}
	return got, got.status < 300
}

func (b versionedBucket) Put(name, content string) string {
	return b.must(200, "PUT", b.at(name, "", ""), content).header.Get(versionHeader)
}

func (b versionedBucket) Copy(from, fromID, to string) (string, bool) {
	got, found := b.find("PUT", b.at(to, "", ""), "", "X-Amz-Copy-Source", strings.TrimSuffix(b.at(from, "", fromID), "?"), "X-Amz-Metadata-Directive", "REPLACE")
	return got.header.Get(versionHeader), found
}

func (b versionedBucket) Tag(name, id, tag string) bool {
	_, found := b.find("PUT", b.at(name, "tagging&", id), "<Tagging><TagSet><Tag><Key>t</Key><Value>"+tag+"</Value></Tag></TagSet></Tagging>")
	return found
}

func (b versionedBucket) Delete(name, id string) (string, bool) {
	got, _ := b.find("DELETE", b.at(name, "", id), "")
	return got.header.Get(versionHeader), got.header.Get(markerHeader) == "true"
}

func (b versionedBucket) Read(name, id string) model.Version {
	got, found := b.find("GET", b.at(name, "", id), "")
	v := model.Version{ID: got.header.Get(versionHeader), Marker: got.header.Get(markerHeader) == "true"}
	if found {
		v.Content = got.body
	}
	if got.header.Get("X-Amz-Tagging-Count") != "" {
		var tagging struct {
			Value string `xml:"TagSet>Tag>Value"`
		}
		b.decode(b.must(200, "GET", b.at(name, "tagging&", id), ""), &tagging)
		v.Tag = tagging.Value
	}
	return v
}

func (b versionedBucket) decode(got reply, out any) {
	if err := xml.Unmarshal([]byte(got.body), out); err != nil {
		b.t.Fatalf("%v: %s", err, got.body)
	}
}

func (b versionedBucket) ListVersions(prefix, delimiter string, after model.Position, limit int) (page []model.Entry, next model.Position) {
	var out struct {
		NextKeyMarker string
		NextID        string `xml:"NextVersionIdMarker"`
		Lines         []struct {
			XMLName     xml.Name
			Key, Prefix string
			ID          string `xml:"VersionId"`
			Size        int
			IsLatest    bool
		} `xml:",any"`
	}
	query := url.Values{"prefix": {prefix}, "delimiter": {delimiter}, "key-marker": {after.Name}, "version-id-marker": {after.ID}, "max-keys": {fmt.Sprint(limit)}}
	b.decode(b.must(200, "GET", b.path+"?versions&"+query.Encode(), ""), &out)
	for _, l := range out.Lines {
		if name := l.Key + l.Prefix; name != "" {
			page = append(page, model.Entry{Name: name, ID: l.ID, Size: l.Size, Marker: l.XMLName.Local == "DeleteMarker", Latest: l.IsLatest})
		}
	}
	slices.SortStableFunc(page, func(x, y model.Entry) int { return strings.Compare(x.Name, y.Name) })
	return page, model.Position{Name: out.NextKeyMarker, ID: out.NextID}
}

func (b versionedBucket) ListObjects(prefix, delimiter string) []string {
	var out struct {
		Keys     []string `xml:"Contents>Key"`
		Prefixes []string `xml:"CommonPrefixes>Prefix"`
	}
	b.decode(b.must(200, "GET", b.path+"?"+url.Values{"prefix": {prefix}, "delimiter": {delimiter}}.Encode(), ""), &out)
	return slices.Sorted(slices.Values(append(out.Keys, out.Prefixes...)))
}

// compareWithModel sends random requests while more returns true.
func (w *world) compareWithModel(bucket string, more func(step int) bool) {
	seed := chance.Seed(w.t)
	h := model.NewHistory(w.newVersionedBucket(bucket, model.Off), rand.New(rand.NewPCG(seed, 30)))
	var err error
	for step := 0; err == nil && more(step); step++ {
		err = h.Step()
	}
	if err = cmp.Or(err, h.CompareAll()); err != nil {
		w.t.Fatalf("%v\n%s", err, strings.Join(h.Log, "\n"))
	}
}

func TestVersioning(t *testing.T) {
	w := newWorld(t)
	t.Run("model", func(t *testing.T) { w.in(t).compareWithModel("model", func(step int) bool { return step < 200 }) })
	t.Run("configuration", func(t *testing.T) { testVersioningConfiguration(t, w.in(t)) })
	t.Run("markers", func(t *testing.T) { testDeleteMarkers(t, w.in(t)) })
	t.Run("promotion", func(t *testing.T) { testPromotion(t, w.in(t)) })
	t.Run("ACL", func(t *testing.T) { testACLOfVersion(t, w.in(t)) })
	t.Run("parts", func(t *testing.T) { testPartsOfVersion(t, w.in(t)) })
}

// TestVersioningUnderKilledLeaders kills the leader while requests run. The gateway repeats them, and none may
// make a second version or delete one more.
func TestVersioningUnderKilledLeaders(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(3), ashlartest.WithBlockservers(1))
	w := &world{t: t, cluster: cluster, c: cluster.Client(), key: s3.OneKey{ID: "main", Secret: "mainsecret"}}
	w.server = w.serve(s3.Config{})
	var killing sync.WaitGroup
	defer killing.Wait()
	w.compareWithModel("killed", func(step int) bool {
		if step%60 != 30 {
			return true
		}
		killing.Wait()
		leader := -1
		wait.Until(t, "a leader", func() bool { leader = cluster.Leader(); return leader >= 0 })
		killing.Go(func() {
			if err := cmp.Or(cluster.KillMetaserver(leader), cluster.RestartMetaserver(t.Context(), leader)); err != nil {
				t.Error(err)
			}
		})
		return step < 8*60
	})
}

func testVersioningConfiguration(t *testing.T, w *world) {
	b := w.newVersionedBucket("configuration", model.Off)
	for inner, code := range map[string]string{
		"<Status>Off</Status>": "IllegalVersioningConfigurationException",
		"<Status>Enabled</Status><MfaDelete>Enabled</MfaDelete>":        "NotImplemented",
		"<Status>Enabled</Status><ExcludeFolders>true</ExcludeFolders>": "NotImplemented",
	} {
		if got := w.do("PUT", b.path+"?versioning", versioningXML(inner)); got.code() != code {
			t.Errorf("%s: %s", inner, got.body)
		}
	}
	if got := w.must(200, "GET", b.path+"?versioning", ""); strings.Contains(got.body, "Status") {
		t.Errorf("a refused request has changed the bucket: %s", got.body)
	}
	b.SetVersioning(model.Suspended)
	if got := w.must(200, "GET", b.path+"?versioning", ""); !strings.Contains(got.body, "<Status>Suspended</Status>") {
		t.Error(got.body)
	}
	w.must(400, "GET", b.path+"?versions&version-id-marker=null", "")
	w.must(400, "GET", b.at("a", "", strings.Repeat("x", 200)), "")
}

func testDeleteMarkers(t *testing.T, w *world) {
	b := w.newVersionedBucket("markers", model.Enabled)
	id := b.Put("a", "content")
	var out struct {
		Deleted []struct {
			ID           string `xml:"VersionId"`
			MarkerID     string `xml:"DeleteMarkerVersionId"`
			DeleteMarker bool
		}
	}
	b.decode(w.must(200, "POST", b.path+"?delete", "<Delete><Object><Key>a</Key></Object><Object><Key>a</Key><VersionId>"+id+"</VersionId></Object></Delete>"), &out)
	if len(out.Deleted) != 2 || !out.Deleted[0].DeleteMarker || out.Deleted[1].DeleteMarker || out.Deleted[1].ID != id {
		t.Fatalf("%+v", out)
	}
	marker := out.Deleted[0].MarkerID
	for path, status := range map[string]int{b.at("a", "", ""): 404, b.at("a", "", marker): 405, b.at("a", "tagging&", marker): 405} {
		if h := w.must(status, "GET", path, "").header; h.Get(markerHeader) != "true" || h.Get(versionHeader) != marker || (h.Get("Last-Modified") != "") != (status == 405) {
			t.Errorf("%s: %v", path, h)
		}
	}
	w.must(405, "HEAD", b.at("a", "", marker), "")
	if got := w.do("GET", b.at("a", "", id), ""); got.code() != "NoSuchVersion" {
		t.Error(got.body)
	}
	w.must(400, "PUT", b.path+"/b", "", "X-Amz-Copy-Source", b.at("a", "", marker))
	w.must(409, "DELETE", b.path, "")
	w.must(200, "PUT", b.path+"/a", "again", "If-None-Match", "*")
}

// testPromotion uses an object of the SDK without a digest, whose ETag is made of a log version.
func testPromotion(t *testing.T, w *world) {
	b := w.newVersionedBucket("promotion", model.Enabled)
	content := text(1 << 20)
	b.Put("part", content)
	old := w.check(w.c.Compose(t.Context(), "promotion", "a", []client.Source{{Bucket: "promotion", Name: "part"}, {Bucket: "promotion", Name: "part"}}))
	before := w.must(200, "HEAD", b.path+"/a", "").header
	newer := b.Put("a", "newer")
	if got := w.must(206, "GET", b.at("a", "", old.VersionID), "", "Range", "bytes=-5"); !strings.HasSuffix(content, got.body) {
		t.Errorf("the end of the old version is %q", got.body)
	}
	w.must(412, "DELETE", b.at("a", "", newer), "", "If-Match", before.Get("Etag"))
	b.Delete("a", newer)
	after := w.must(200, "HEAD", b.path+"/a", "").header
	for _, name := range []string{"Etag", "Last-Modified", versionHeader} {
		if after.Get(name) != before.Get(name) {
			t.Errorf("%s was %s and is %s", name, before.Get(name), after.Get(name))
		}
	}
	// A copy to its own name restores a version, and needs no new metadata.
	b.Put("a", "newer")
	if got := w.must(200, "PUT", b.path+"/a", "", "X-Amz-Copy-Source", b.at("a", "", old.VersionID)); got.header.Get("X-Amz-Copy-Source-Version-Id") != old.VersionID {
		t.Error(got.header)
	}
	if b.Read("a", "").Content != content+content {
		t.Error("the restored version has other content")
	}
}

// testACLOfVersion: a public object does not make its other versions public.
func testACLOfVersion(t *testing.T, w *world) {
	open := *w
	open.server = w.serve(s3.Config{AllowPublic: true})
	b := open.newVersionedBucket("version-acl", model.Enabled)
	private, public := b.Put("a", "private"), b.Put("a", "public")
	b.must(200, "PUT", b.at("a", "acl&", public), "", "X-Amz-Acl", "public-read")
	for id, status := range map[string]int{"": 200, private: 403} {
		if got := b.send(b.request("GET", b.at("a", "", id), "")); got.status != status {
			t.Errorf("version %q without a key: %d %s", id, got.status, got.body)
		}
	}
}

// testPartsOfVersion: the sweep keeps the table of parts as long as a version needs it.
func testPartsOfVersion(t *testing.T, w *world) {
	b := w.newVersionedBucket("parts", model.Enabled)
	u := unevenParts{strings.Repeat("x", partSize), strings.Repeat("x", partSize+1)}
	for i, part := range u {
		w.must(200, "PUT", fmt.Sprint("/parts/source", i), part, "X-Amz-Checksum-Sha256", sha256Of(part))
	}
	u.upload(w, b.path+"/a", 16, "X-Amz-Checksum-Algorithm", "SHA256")
	id := w.must(200, "HEAD", b.path+"/a", "").header.Get(versionHeader)
	b.Put("a", "newer")
	if left := w.sweepTables(); left != 1 {
		t.Fatalf("%d tables are left beside the noncurrent version", left)
	}
	if got := w.must(206, "HEAD", b.at("a", "partNumber=2&", id), ""); got.header.Get("Content-Length") != fmt.Sprint(partSize+1) {
		t.Error(got.header)
	}
	if b.Delete("a", id); w.sweepTables() != 0 {
		t.Error("a table is left without its version")
	}
}
