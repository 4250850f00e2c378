package miniotest

import (
	"cmp"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
)

// Seen is an object version or a delete marker, as a client sees it.
type Seen struct {
	Bucket, Name, ID string
	// Modified is cut by [TruncateTime].
	Modified       time.Time
	Marker, Latest bool
	Size           int64
	ETag, SHA256   string
	// Tags is a sorted query string.
	Tags string
	// Header has the response headers that describe the version.
	Header http.Header
}

// hiddenNames lie below another object of the bucket "plain", so MinIO's listing omits them.
var hiddenNames = []string{"outer/inner", "outer/x/y"}

// TruncateTime cuts the time of an object to the precision with which MinIO shows it.
func TruncateTime(name string, t time.Time) time.Time {
	if slices.Contains(hiddenNames, name) {
		return t.Truncate(time.Second)
	}
	return t.Truncate(time.Millisecond)
}

var describingHeaders = []string{
	"Content-Type", "Content-Encoding", "Content-Language", "Content-Disposition", "Cache-Control", "Expires",
	"X-Amz-Meta-", "X-Amz-Storage-Class", "X-Amz-Object-Lock-", "X-Amz-Server-Side-Encryption", "X-Amz-Checksum-",
}

// Observe reads all versions of an S3 server. They are sorted by bucket and name, then from oldest to newest.
func Observe(t *testing.T, url, key, secret string) (seen []Seen) {
	c := client{t, url, key, secret}
	var buckets struct {
		Names []string `xml:"Buckets>Bucket>Name"`
	}
	c.getXML("", &buckets)
	for _, bucket := range buckets.Names {
		seen = append(seen, c.list(bucket)...)
	}
	for _, name := range hiddenNames {
		h, _, err := c.try(http.MethodHead, "plain/"+name, nil)
		if err == nil && !slices.ContainsFunc(seen, func(s Seen) bool { return s.Name == name }) {
			modified, err := http.ParseTime(h.Get("Last-Modified"))
			check(t, err)
			seen = append(seen, Seen{Bucket: "plain", Name: name, ID: "null", Modified: modified, Latest: true})
		}
	}
	slices.Reverse(seen)
	slices.SortStableFunc(seen, func(x, y Seen) int {
		return cmp.Or(cmp.Compare(x.Bucket, y.Bucket), cmp.Compare(x.Name, y.Name), x.Modified.Compare(y.Modified))
	})
	for i := range seen {
		if !seen[i].Marker {
			c.describe(&seen[i])
		}
	}
	return seen
}

func (c client) getXML(target string, into any) {
	_, text := c.do(http.MethodGet, target, nil)
	check(c.t, xml.Unmarshal(text, into))
}

func (c client) list(bucket string) (seen []Seen) {
	var page struct {
		IsTruncated bool
		Entries     []struct {
			XMLName      xml.Name
			Key          string
			ID           string `xml:"VersionId"`
			IsLatest     bool
			LastModified time.Time
		} `xml:",any"`
	}
	c.getXML(bucket+"?versions", &page)
	if page.IsTruncated {
		c.t.Fatalf("%s has more than one page of versions; use a shorter history", bucket)
	}
	for _, e := range page.Entries {
		if e.Key != "" {
			seen = append(seen, Seen{
				Bucket: bucket, Name: e.Key, ID: e.ID, Modified: TruncateTime(e.Key, e.LastModified),
				Marker: e.XMLName.Local == "DeleteMarker", Latest: e.IsLatest,
			})
		}
	}
	return seen
}

func (c client) describe(s *Seen) {
	target := escape(s.Bucket+"/"+s.Name) + "?versionId=" + s.ID
	h, content := c.do(http.MethodGet, target, nil, "X-Amz-Checksum-Mode", "ENABLED")
	s.Size = int64(len(content))
	s.SHA256 = fmt.Sprintf("%x", sha256.Sum256(content))
	s.ETag = strings.Trim(h.Get("Etag"), `"`)
	s.Header = http.Header{}
	for name, values := range h {
		if slices.ContainsFunc(describingHeaders, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			s.Header[name] = values
		}
	}
	var tagging struct {
		Tags []struct{ Key, Value string } `xml:"TagSet>Tag"`
	}
	c.getXML(target+"&tagging", &tagging)
	tags := url.Values{}
	for _, tag := range tagging.Tags {
		tags.Set(tag.Key, tag.Value)
	}
	s.Tags = tags.Encode()
}
