//go:build scenarios

package miniowire

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// Responses and buckets are compared as sets of facts. A fact is a line such as "content-type=a/b" or
// "ListBucketResult/Contents[0]/Key=a", without the spelling that makes no difference to an SDK.

var (
	comparedHeader = regexp.MustCompile(`^(etag|last-modified|expires|cache-control|content-(disposition|encoding|language|range)|x-amz-.*)$`)
	// opaque matches the paths whose values each server chooses.
	opaque = regexp.MustCompile(`(?i)(version-?id|UploadId|Token|(/|Next|Key|Id)Marker|/Location|Message|Bucket/Name|request-id|id-2|abort-date|MaxParts)$`)
	// required matches the elements that minio-java needs, whatever they contain.
	required = regexp.MustCompile(`/(Owner|Initiator|MaxUploads|Upload\[\d+\]/StorageClass)$`)
	// rejected matches the elements that minio-java 8 fails to parse, whatever they contain.
	rejected = regexp.MustCompile(`/(BucketKeyEnabled|BlockedEncryptionTypes)$`)
	ordered  = []string{"Contents", "Version", "DeleteMarker", "CommonPrefixes", "Part", "Upload", "Rule"}
	settings = []string{"versioning", "object-lock", "tagging", "lifecycle", "policy", "notification", "encryption", "cors", "replication"}
)

// describeValue returns no fact for a zero value, because the SDKs take a missing element for one.
func describeValue(path, value string) []string {
	if value == "" || value == "0" || value == "false" {
		return nil
	}
	if opaque.MatchString(path) && value != "null" {
		value = "*"
	}
	for _, layout := range []string{time.RFC3339, http.TimeFormat} {
		switch at, err := time.Parse(layout, value); {
		case err != nil:
		case time.Since(at).Abs() < 24*time.Hour:
			value = "now"
		default:
			value = at.Format(time.RFC3339)
		}
	}
	return []string{path + "=" + strings.Trim(value, `"`)}
}

type element struct {
	XMLName  xml.Name
	Type     string    `xml:"type,attr"`
	Text     string    `xml:",chardata"`
	Children []element `xml:",any"`
}

func (e element) describe(path string, isEncoded bool) []string {
	if required.MatchString(path) || rejected.MatchString(path) {
		return []string{path + "=*"}
	}
	text := strings.TrimSpace(e.Text)
	if plain, err := url.QueryUnescape(text); isEncoded && err == nil {
		text = plain
	}
	facts := append(describeValue(path, text), describeValue(path+"@type", e.Type)...)
	counts := map[string]int{}
	for _, child := range e.Children {
		name := child.XMLName.Local
		counts[name]++
		if slices.Contains(ordered, name) {
			name = fmt.Sprintf("%s[%d]", name, counts[name]-1)
		}
		facts = append(facts, child.describe(path+"/"+name, isEncoded)...)
	}
	return facts
}

// describeJSON takes a list for a set, and a single value for a list, as the policy language does.
func describeJSON(path string, value any) (facts []string) {
	switch value := value.(type) {
	case map[string]any:
		for name, member := range inorder.Of(value) {
			facts = append(facts, describeJSON(strings.TrimSuffix(path+"/"+name, "/AWS"), member)...)
		}
	case []any:
		for _, item := range value {
			facts = append(facts, describeJSON(path, item)...)
		}
	default:
		facts = describeValue(path, fmt.Sprint(value))
	}
	return facts
}

func (r response) isRefusal() bool { return r.status >= http.StatusBadRequest }

func (r response) describe() []string {
	if r.isRefusal() {
		return []string{strings.TrimSpace(fmt.Sprintf("status=%d %s", r.status, r.meaning()))}
	}
	facts := []string{fmt.Sprint("status=", r.status)}
	isObject := r.header("Last-Modified") != "" && !r.isDocument()
	for _, line := range r.headers {
		name, value := cutHeader(lowerName(line))
		isOfObject := isObject && strings.HasPrefix(name, "content-")
		if isOfObject || comparedHeader.MatchString(name) {
			facts = append(facts, describeValue(name, value)...)
		}
	}
	return append(facts, r.describeBody()...)
}

func (r response) describeBody() []string {
	var root element
	var value any
	switch body := []byte(r.body); {
	case r.body == "":
		return nil
	case body[0] == '<' && xml.Unmarshal(body, &root) == nil:
		// MinIO begins the root of GetObjectAttributes in lower case.
		name := strings.ToUpper(root.XMLName.Local[:1]) + root.XMLName.Local[1:]
		return root.describe(name, strings.Contains(r.body, "<EncodingType>url"))
	case json.Unmarshal(body, &value) == nil:
		return describeJSON("JSON", value)
	default:
		return []string{fmt.Sprintf("body=%.40q, CRC %x", body, crc32.ChecksumIEEE(body))}
	}
}

// describeBucket returns all versions with their content, headers and tags, and the given subresources of the bucket.
func (p *player) describeBucket(t *testing.T, subresources []string) (facts []string) {
	get := func(target string, headers ...string) response {
		return p.send(t, call("GET", "/${Bucket}"+target, headers...).signed(headerV4))
	}
	add := func(subject string, more []string) {
		for _, fact := range more {
			facts = append(facts, subject+" "+strings.ReplaceAll(fact, p.variables["Bucket"], "${Bucket}"))
		}
	}
	listing := get("?versions")
	add("bucket", listing.describe()[:1])
	var stored struct {
		Version, DeleteMarker []struct {
			Key, IsLatest string
			Size          int
			ID            string `xml:"VersionId"`
		}
	}
	if err := xml.Unmarshal([]byte(listing.body), &stored); err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{}
	for i, v := range slices.Concat(stored.Version, stored.DeleteMarker) {
		subject := fmt.Sprintf("%s[%d]", v.Key, counts[v.Key])
		counts[v.Key]++
		add(subject, describeValue("latest", v.IsLatest))
		if i >= len(stored.Version) {
			add(subject, []string{"delete-marker=true"})
			continue
		}
		target := "/" + sigv4.Escape(v.Key, true) + "?versionId=" + v.ID
		header := "x-amz-checksum-mode: ENABLED"
		if v.Size > 1<<20 { // Only the end of a large object varies, and that is where its parts meet.
			header = "Range: bytes=-32"
		}
		object := get(target, header)
		add(subject, object.describe())
		if object.header("x-amz-tagging-count") != "" {
			add(subject, get(target+"&tagging").describeBody())
		}
	}
	for _, name := range subresources {
		if got := get("?" + name); !got.isRefusal() {
			add("bucket", got.describeBody())
		}
	}
	return facts
}

// subresources returns those that a recording may change. Reading all of them after each write would take too long.
func (r *recording) subresources() (names []string) {
	for _, s := range r.steps {
		path, query, _ := strings.Cut(s.target, "?")
		name, _, _ := strings.Cut(query, "=")
		switch isBucket := strings.Trim(path, "/") == "${Bucket}"; {
		case !isBucket && strings.HasPrefix(name, "upload"):
			// Without a prefix, MinIO lists the uploads of all buckets.
			names = append(names, "uploads&prefix="+strings.TrimPrefix(path, "/${Bucket}/"))
		case isBucket && slices.Contains(settings, name):
			names = append(names, name)
		case isBucket && s.method == http.MethodPut:
			names = append(names, settings...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// subtract returns the facts that are not among the others, each after a label.
func subtract(label string, facts, others []string) (rest []string) {
	for _, fact := range facts {
		if !slices.Contains(others, fact) {
			rest = append(rest, label+": "+fact)
		}
	}
	return rest
}
