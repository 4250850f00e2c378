//go:build scenarios

package miniowire

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

const rounds, maxReported = 3, 60

var ashlar string

func TestMain(m *testing.M) {
	if !tier.Includes(tier.Full) { // No test needs the binary.
		os.Exit(m.Run())
	}
	os.Exit(cluster.PlainMain(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

func TestSameBytesAsMinIO(t *testing.T) {
	tier.Need(t, tier.Full)
	random := teller{chance.New(t)}
	mode := server.NewMachine(t, ashlar, nil)
	mode.Env = append(mode.Env, "MINIO_ROOT_USER="+keyID, "MINIO_ROOT_PASSWORD="+secret)
	mode.LaunchRole("minio", "server", "data", "--address", "127.0.0.1:0", "-o", "json")
	minio := miniotest.Start(t, miniotest.Config{Program: otherstores.FindProgram(t, "minio")})
	c := &comparison{t: t, seen: map[string]int{}}
	c.minio.address, c.ashlar.address = strings.TrimPrefix(minio.URL, "http://"), strings.TrimPrefix(mode.Await().Endpoint, "http://")
	for range rounds {
		for _, s := range random.tellAll() {
			c.play(s, pick(random, signings...))
		}
	}
	t.Logf("%d stories with %d requests to each store; %d stories failed; intended differences: %v", c.stories, c.requests, c.faults, c.seen)
	for _, difference := range differences {
		if c.seen[difference] == 0 {
			t.Errorf("the manual lists the difference %q, which has not occurred", difference)
		}
	}
}

// store is one of the compared servers, with the variables of the current story.
type store struct{ address, bucket, upload, version string }

var uploadID = regexp.MustCompile(`<UploadId>(.+?)</UploadId>`)

func (s *store) send(t *testing.T, r request) response {
	fill := strings.NewReplacer("$BUCKET", s.bucket, "$UPLOAD", s.upload, "$VERSION", s.version).Replace
	r.target, r.headers = fill(r.target), slices.Clone(r.headers)
	for i, line := range r.headers {
		r.headers[i] = fill(line)
	}
	got, err := send(s.address, r)
	if err != nil {
		t.Fatalf("%v at %s: %v", r, s.address, err)
	}
	if found := uploadID.FindStringSubmatch(got.body); found != nil {
		s.upload = found[1]
	}
	if id := got.header("x-amz-version-id"); id != "" {
		s.version = id
	}
	got.headers = s.maskHeaders(got)
	return got
}

// changing matches the headers whose values differ from one request or server to the next.
var changing = regexp.MustCompile(`(?i)^(date|last-modified|x-amz-request-id|x-amz-id-2|x-amz-.*version-id)$`)

// maskHeaders returns the header lines without what cannot be equal. The length of a document is left out, because its
// content is compared.
func (s *store) maskHeaders(r response) (lines []string) {
	for _, line := range r.headers {
		switch name, value := cutHeader(line); {
		case changing.MatchString(name):
			lines = append(lines, name+": *")
		case name == "Location":
			path, _ := url.PathUnescape(strings.Replace(value, s.address, "HOST", 1))
			lines = append(lines, name+": "+path)
		case r.isDocument() && (name == "Content-Length" || name == "Transfer-Encoding"):
		default:
			lines = append(lines, line)
		}
	}
	return lines
}

func (r response) isDocument() bool { return strings.HasPrefix(r.body, "<?xml") }

type entry struct{ Key, ETag, Size, Prefix, Code string }

// document has what the XML responses say about names and contents.
type document struct {
	Code, Key, ETag, EncodingType                           string
	Contents, Version, CommonPrefixes, Deleted, Error, Part []entry
}

// meaning returns the body in a form that can be compared.
func (r response) meaning() string {
	var d document
	if !r.isDocument() || xml.Unmarshal([]byte(r.body), &d) != nil {
		return r.body
	}
	if r.status >= http.StatusBadRequest {
		return d.Code
	}
	return strings.ToLower(d.EncodingType) + fmt.Sprint(d.Key, d.ETag, d.Contents, d.Version, d.CommonPrefixes, d.Deleted, d.Error, d.Part)
}

type comparison struct {
	t                         *testing.T
	minio, ashlar             store
	stories, requests, faults int
	// seen counts the intended differences.
	seen map[string]int
}

// play sends a story to both stores, and then compares what they have stored. It ends at the first difference in what a
// request does, because the stores may differ from then on.
func (c *comparison) play(s story, how signing) {
	c.stories++
	c.minio.bucket = fmt.Sprintf("story-%d", c.stories)
	c.ashlar.bucket = c.minio.bucket
	var listing response
	for i, r := range slices.Concat([]request{call("PUT", "/$BUCKET")}, s.steps, []request{call("GET", "/$BUCKET").signed(headerV4)}) {
		if r.signing == "" {
			r.signing = r.chooseSigning(how)
		}
		expected := s
		if i < len(s.steps) { // The difference must be in the last step, or in what it has stored.
			expected.may = ""
		}
		var isSame bool
		if listing, isSame = c.compare(expected, r); !isSame {
			return
		}
	}
	var stored document
	if err := xml.Unmarshal([]byte(listing.body), &stored); err != nil {
		c.t.Fatal(err)
	}
	for _, o := range stored.Contents {
		if _, isSame := c.compare(s, call("GET", "/$BUCKET/"+sigv4.Escape(o.Key, true)).signed(headerV4)); !isSame {
			return
		}
	}
	if s.may != "" {
		c.fail(s, "the stores agree, although the manual says otherwise under %q", s.may)
	}
}

// compare returns MinIO's response, and whether the story can go on.
func (c *comparison) compare(s story, r request) (there response, isSame bool) {
	c.requests++
	there, here := c.minio.send(c.t, r), c.ashlar.send(c.t, r)
	var unexplained []string
	switch isRefused := min(there.status, here.status) >= http.StatusBadRequest; {
	case there.status == here.status && there.meaning() == here.meaning():
		unexplained = c.compareHeaders(there, here)
	case isRefused && there.status != http.StatusNotFound && here.status != http.StatusInternalServerError:
		c.seen[s3Errors]++
	default:
		unexplained = []string{fmt.Sprintf("MinIO: %d %.300s", there.status, there.meaning()), fmt.Sprintf("Ashlar: %d %.300s", here.status, here.meaning())}
	}
	switch {
	case unexplained == nil:
		return there, true
	case fits(s.may, there, here):
		c.seen[s.may]++
	default:
		c.fail(s, "%v\n%+.400q", r, unexplained)
	}
	return there, false
}

func (c *comparison) compareHeaders(there, here response) (unexplained []string) {
	for _, line := range slices.Concat(there.headers, here.headers) {
		isFromMinIO := slices.Contains(there.headers, line)
		if isFromMinIO && slices.Contains(here.headers, line) {
			continue
		}
		switch difference := explainHeader(line, isFromMinIO, there, here); {
		case difference != "":
			c.seen[difference]++
		case isFromMinIO:
			unexplained = append(unexplained, "only MinIO: "+line)
		default:
			unexplained = append(unexplained, "only Ashlar: "+line)
		}
	}
	return unexplained
}

func (c *comparison) fail(s story, format string, args ...any) {
	c.t.Fail()
	c.faults++
	if c.faults <= maxReported {
		c.t.Errorf("story %d: %s\nits steps: %v", c.stories, fmt.Sprintf(format, args...), s.steps)
	}
}
