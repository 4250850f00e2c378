//go:build scenarios

package miniomove

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
)

// side is one of the two servers of a history. Each chooses its own ids and dates for new versions, so a history knows
// a new id by the order of its first appearance, as in "new-7.", and compares only the dates from before the move.
type side struct {
	s3test.Client
	// oldIDs and stopped are the version ids and the time with which MinIO was stopped for the move.
	oldIDs  map[string]bool
	stopped time.Time
	newIDs  []string
	// upload is the id of the last multipart upload, and part the ETag of its part.
	upload, part string
}

var (
	newID          = regexp.MustCompile(`new-(\d+)\.`)
	comparedHeader = regexp.MustCompile(`^(Etag|Expires|Cache-Control|Content-(Disposition|Encoding|Language|Range)|` +
		`X-Amz-(Meta-.*|Object-Lock-.*|Checksum-(Crc|Sha).*|Tagging-Count|Mp-Parts-Count|Delete-Marker))$`)
	// comparedElements are those of all documents that say something about names, versions and their attributes.
	comparedElements = strings.Fields(`Contents Version DeleteMarker CommonPrefixes Deleted Error Tag Key Prefix Value Size ObjectSize
		ETag LastModified VersionId DeleteMarkerVersionId IsLatest Mode RetainUntilDate Status`)
)

// fill replaces the variables of a request.
func (s *side) fill(text string) string {
	text = strings.NewReplacer("$UPLOAD", s.upload, "$PART", s.part).Replace(text)
	return newID.ReplaceAllStringFunc(text, func(alias string) string {
		number, _ := strconv.Atoi(newID.FindStringSubmatch(alias)[1])
		return s.newIDs[number]
	})
}

func (s *side) prepare(r request) s3test.Request {
	q := s3test.Request{Method: r.method, Path: "/" + r.path, Query: url.Values{}, Header: http.Header{}, Body: r.content}
	for _, parameter := range r.query {
		name, value, _ := strings.Cut(parameter, "=")
		q.Query.Set(name, s.fill(value))
	}
	for _, line := range r.headers {
		name, value, _ := strings.Cut(line, ": ")
		q.Header.Set(name, s.fill(value))
	}
	if r.document != "" {
		q.Body = []byte(s.fill(r.document))
	}
	if len(q.Body) > 0 {
		sum := md5.Sum(q.Body)
		q.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	return q
}

// ask returns the facts of a response. Those of a listing come from all its pages.
func (s *side) ask(ctx context.Context, r request) (facts []string, err error) {
	q := s.prepare(r)
	for {
		got, err := s.Do(ctx, q)
		if err != nil {
			return nil, err
		}
		if !r.isListing() || got.Status != http.StatusOK {
			return s.describe(r, got), nil
		}
		root := parseElement(got.Body)
		entries := slices.DeleteFunc(s.describeChildren(root), func(fact string) bool { return strings.HasPrefix(fact, "Prefix=") })
		if limit, err := strconv.Atoi(q.Query.Get("max-keys")); err == nil && len(entries) > limit {
			return nil, fmt.Errorf("a page has more than %d entries: %s", limit, got.Body)
		}
		facts = append(facts, entries...)
		if root.find("IsTruncated") != "true" {
			return groupByKind(facts), nil
		}
		before := q.Query.Encode()
		turnPage(q.Query, root)
		if q.Query.Encode() == before {
			return nil, fmt.Errorf("the listing does not advance: %s", got.Body)
		}
	}
}

func turnPage(query url.Values, page element) {
	switch {
	case query.Has("list-type"):
		query.Set("continuation-token", page.find("NextContinuationToken"))
	case query.Has("versions"):
		query.Set("key-marker", page.find("NextKeyMarker"))
		query.Set("version-id-marker", page.find("NextVersionIdMarker"))
	case page.find("NextMarker") != "":
		query.Set("marker", page.find("NextMarker"))
	default:
		for _, child := range page.Children {
			if child.XMLName.Local == "Contents" {
				query.Set("marker", child.find("Key"))
			}
		}
	}
}

// groupByKind moves common prefixes to the end, as each page does, so that the ends of the pages do not matter.
func groupByKind(facts []string) []string {
	isPrefix := func(fact string) bool { return strings.HasPrefix(fact, "CommonPrefixes") }
	prefixes := slices.DeleteFunc(slices.Clone(facts), func(fact string) bool { return !isPrefix(fact) })
	return append(slices.DeleteFunc(facts, isPrefix), prefixes...)
}

// describe leaves out where the stores differ without a move: the codes for a lock and for a missing null version, the id in a
// response about attributes, and the headers for a null delete marker.
func (s *side) describe(r request, got *s3test.Answer) []string {
	if got.Code() == "NoSuchVersion" && r.hasAny("versionId=null") {
		return []string{"404 NoSuchKey"}
	}
	if got.Code() == "InvalidRequest" && bytes.Contains(got.Body, []byte("WORM")) {
		return []string{"403 AccessDenied"}
	}
	if got.Status >= http.StatusMultipleChoices {
		return []string{strings.TrimSpace(fmt.Sprint(got.Status, " ", got.Code()))}
	}
	facts := []string{fmt.Sprint(got.Status)}
	if id := got.Header.Get("X-Amz-Version-Id"); id == "" || id == "null" {
		got.Header.Del("X-Amz-Delete-Marker")
	} else if !r.isOfAttributes() {
		facts = append(facts, "VersionId="+s.describeID(id))
	}
	for _, name := range slices.Sorted(maps.Keys(got.Header)) {
		if value := got.Header.Get(name); comparedHeader.MatchString(name) && value != "OFF" { // Ashlar omits a lifted hold.
			facts = append(facts, name+"="+s.describeValue(name, value))
		}
	}
	if r.isRead() && !r.isOfAttributes() {
		return append(facts, "Last-Modified="+s.describeValue("LastModified", got.Header.Get("Last-Modified")),
			"Content-Type="+got.Header.Get("Content-Type"), "Content-Length="+got.Header.Get("Content-Length"),
			fmt.Sprintf("CRC=%x", crc32.ChecksumIEEE(got.Body)))
	}
	root := parseElement(got.Body)
	if id := root.find("UploadId"); id != "" {
		s.upload = id
	}
	if r.hasAny("partNumber=1") {
		s.part = got.Header.Get("Etag") + root.find("ETag")
	}
	return append(facts, slices.Sorted(slices.Values(s.describeChildren(root)))...)
}

func (s *side) describeID(id string) string {
	if id == "null" || s.oldIDs[id] {
		return id
	}
	if !slices.Contains(s.newIDs, id) {
		s.newIDs = append(s.newIDs, id)
	}
	return fmt.Sprint("new-", slices.Index(s.newIDs, id), ".")
}

func (s *side) describeValue(name, value string) string {
	if strings.HasSuffix(name, "VersionId") {
		return s.describeID(value)
	}
	for _, layout := range []string{time.RFC3339, http.TimeFormat} {
		switch at, err := time.Parse(layout, value); {
		case err != nil:
		case name == "LastModified" && at.After(s.stopped):
			return "new"
		case name == "LastModified": // Without versioning, Ashlar lists whole seconds.
			return at.Format(time.RFC3339)
		case at.After(s.stopped.AddDate(defaultRetentionYears, 0, 0)) && at.Before(s.stopped.AddDate(defaultRetentionYears, 0, 1)):
			return "the default from now"
		default:
			return at.Format(time.RFC3339Nano)
		}
	}
	return strings.Trim(value, `"`)
}

// defaultRetentionYears is the rule of the bucket "locked".
const defaultRetentionYears = 50

type element struct {
	XMLName  xml.Name
	Text     string    `xml:",chardata"`
	Children []element `xml:",any"`
}

func parseElement(body []byte) (root element) {
	_ = xml.Unmarshal(bytes.TrimSpace(body), &root) // A body that is no document has no facts.
	return root
}

func (e element) find(name string) string {
	for _, child := range e.Children {
		if child.XMLName.Local == name {
			return child.Text
		}
	}
	return ""
}

// describeChildren returns facts such as "Contents{ETag=a Key=b Size=1}". An SDK takes a missing element for a zero value.
func (s *side) describeChildren(parent element) (facts []string) {
	for _, e := range parent.Children {
		switch name := e.XMLName.Local; {
		case name == "TagSet":
			facts = append(facts, s.describeChildren(e)...)
		case !slices.Contains(comparedElements, name) || name == "DeleteMarkerVersionId" && e.Text == "null":
		case len(e.Children) > 0:
			facts = append(facts, name+"{"+strings.Join(slices.Sorted(slices.Values(s.describeChildren(e))), "\t")+"}")
		case !slices.Contains([]string{"", "0", "false"}, e.Text):
			facts = append(facts, name+"="+s.describeValue(name, e.Text))
		}
	}
	return facts
}

// findField returns the value of a field in a fact of describeChildren.
func findField(fact, name string) string {
	_, fields, _ := strings.Cut(strings.TrimSuffix(fact, "}"), "{")
	for field := range strings.SplitSeq(fields, "\t") {
		if value, found := strings.CutPrefix(field, name+"="); found {
			return value
		}
	}
	return ""
}
