//go:build scenarios

package product

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"net/http"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/internal/block/blockindex"
)

// unreadable begins the content of a version whose GET fails.
const unreadable = "unreadable: "

// settingNames are the subresources of a bucket that the test compares.
var settingNames = []string{"versioning", "object-lock", "policy", "cors", "lifecycle", "tagging"}

func describeContent(content []byte) string {
	return fmt.Sprintf("%d bytes with CRC %08x", len(content), crc32.ChecksumIEEE(content))
}

// describeMetadata shortens a long value.
func describeMetadata(value string) string {
	return fmt.Sprintf("%.8s/%08x", value, crc32.ChecksumIEEE([]byte(value)))
}

func describeParts(count, firstSize any, firstChecksum string) string {
	return fmt.Sprintf("%v, the first of %v bytes with CRC %s", count, firstSize, firstChecksum)
}

// describeDocument returns the values in an XML document as sorted words NAME=VALUE. A policy stays as it is.
func describeDocument(document []byte) string {
	if bytes.HasPrefix(document, []byte("{")) {
		return string(document)
	}
	var words []string
	name := ""
	for d := xml.NewDecoder(bytes.NewReader(document)); ; {
		token, err := d.Token()
		if err != nil {
			break
		}
		switch token := token.(type) {
		case xml.StartElement:
			name = token.Name.Local
		case xml.CharData:
			if text := bytes.TrimSpace(token); len(text) > 0 {
				words = append(words, name+"="+string(text))
			}
		}
	}
	slices.Sort(words)
	return strings.Join(words, " ")
}

// valueOf finds a value in the result of describeDocument.
func valueOf(description, name string) string {
	for word := range strings.FieldsSeq(description) {
		if value, ok := strings.CutPrefix(word, name+"="); ok {
			return value
		}
	}
	return ""
}

// get is read for a request that must succeed.
func (s *site) get(q request) *s3test.Answer {
	a := s.read(q)
	if a.Status >= 300 {
		s.w.fail("%s: %v has got %d: %s", s.name, q, a.Status, a.Body)
	}
	return a
}

// observe reads a bucket with a key, and returns nil if it does not exist. It reads the versions of the names that
// are wanted, and the settings if the empty name is. Of other versions it has only what the listing says.
func (s *site) observe(key, name string, isWanted func(name string) bool) *bucket {
	q := request{key: key, method: "GET", path: name, query: "versions"}
	a := s.read(q)
	if a.Code() == "NoSuchBucket" {
		return nil
	}
	var listing struct {
		IsTruncated bool
		Entries     []struct {
			XMLName                            xml.Name
			Key, VersionId, LastModified, ETag string
		} `xml:",any"`
	}
	if err := xml.Unmarshal(a.Body, &listing); err != nil || a.Status != http.StatusOK || listing.IsTruncated {
		s.w.fail("%s: %v has got %d: %.500s", s.name, q, a.Status, a.Body)
	}
	b := s.w.newBucket(name, key)
	for _, e := range slices.Backward(listing.Entries) {
		if e.Key == "" {
			continue
		}
		// Only buckets with versioning list fractions of a second.
		modified, _, _ := strings.Cut(e.LastModified, ".")
		v := &version{facts{ID: e.VersionId, Modified: modified, Marker: e.XMLName.Local == "DeleteMarker"}, s.w.next()}
		if v.ETag = e.ETag; !v.Marker && isWanted(e.Key) {
			s.readVersion(located{v, b, e.Key})
		}
		b.insert(e.Key, v)
	}
	for _, setting := range settingNames {
		if q.query = setting; !isWanted("") {
			break
		}
		switch a := s.read(q); a.Status {
		case http.StatusOK:
			b.settings[setting] = describeDocument(a.Body)
		case http.StatusNotFound:
		default:
			s.w.fail("%s: %v has got %d: %s", s.name, q, a.Status, a.Body)
		}
	}
	clear(b.changed)
	return b
}

func everything(string) bool { return true }

// compareRanges reads ranges of a version that may have indexed block files, and describes the first difference from
// content. The offsets are not random, because the number of reads depends on timing.
func (s *site) compareRanges(v located, content []byte) string {
	if len(content) < blockindex.MinBlockSize {
		return ""
	}
	const length = 5000
	// The middle is a block boundary in objects of two equal blocks.
	for _, from := range []int{int(crc32.ChecksumIEEE(content) % uint32(len(content)-length)), (len(content) - length) / 2} {
		q, span := v.request("GET", ""), fmt.Sprintf("bytes=%d-%d", from, from+length-1)
		q.header = []string{"Range", span}
		if a := s.read(q); a.Status != http.StatusPartialContent || !bytes.Equal(a.Body, content[from:from+length]) {
			return fmt.Sprintf(", but the range %s differs: status %d, %s", span, a.Status, describeContent(a.Body))
		}
	}
	return ""
}

func (s *site) readVersion(v located) {
	a := s.read(v.request("GET", ""))
	if a.Status != http.StatusOK {
		v.Content = fmt.Sprintf("%s%d %.300s", unreadable, a.Status, a.Body)
		return
	}
	h := a.Header
	if h.Get("ETag") != v.ETag {
		s.w.fail("%s: %q has the ETag %s in the listing, and %s in a GET", s.name, v.path(), v.ETag, h.Get("ETag"))
	}
	v.Content, v.Type, v.Metadata = describeContent(a.Body), h.Get("Content-Type"), describeMetadata(h.Get("X-Amz-Meta-Put"))
	v.Content += s.compareRanges(v, a.Body)
	v.lock = lock{h.Get("X-Amz-Object-Lock-Mode"), h.Get("X-Amz-Object-Lock-Retain-Until-Date"), h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"}
	if h.Get("X-Amz-Tagging-Count") != "" {
		v.Tags = describeDocument(s.get(v.request("GET", "tagging")).Body)
	}
	if strings.Contains(v.ETag, "-") {
		q := v.request("HEAD", "partNumber=1")
		q.header = []string{"X-Amz-Checksum-Mode", "ENABLED"}
		h = s.get(q).Header
		v.Parts = describeParts(h.Get("X-Amz-Mp-Parts-Count"), h.Get("Content-Length"), h.Get("X-Amz-Checksum-Crc32"))
	}
}
