//go:build scenarios

package miniowire

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The intended differences, by the bold words with which the manual begins each.
const (
	ownHeaders  = "MinIO's own headers"
	s3Headers   = "Headers of S3"
	s3Errors    = "Errors"
	cors        = "CORS"
	takesMore   = "Requests that MinIO refuses"
	conditions  = "Conditions and ranges"
	unsigned    = "Unsigned headers and parameters"
	ambiguous   = "Ambiguous requests"
	slashPrefix = "A prefix that begins with a slash"
	unstorable  = "Metadata that cannot be stored"
)

var differences = []string{ownHeaders, s3Headers, s3Errors, cors, takesMore, conditions, unsigned, ambiguous, slashPrefix, unstorable}

func TestManualListsDifferences(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/s3-differences.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n### Differences from MinIO\n")
	section, _, _ = strings.Cut(section, "\n#")
	var listed []string
	for _, found := range regexp.MustCompile(`(?m)^- \*\*(.*?)\.?\*\*`).FindAllStringSubmatch(section, -1) {
		listed = append(listed, found[1])
	}
	if !slices.Equal(listed, differences) {
		t.Errorf("the manual lists %q, and the test knows %q", listed, differences)
	}
}

var (
	onlyMinIO = regexp.MustCompile(`^(Server|Vary|Strict-Transport-Security|X-Xss-Protection|X-Ratelimit-.*|(?i:x-minio-.*)):`)
	// ofContent are the headers that MinIO sends with every response, and Ashlar with those to which they apply.
	ofContent = regexp.MustCompile(`^(Accept-Ranges: bytes|X-Content-Type-Options: nosniff|Content-Type: application/xml|Content-Length: 0)$`)
	onlyS3    = regexp.MustCompile(`^(x-amz-(abort-date|abort-rule-id|bucket-region|checksum-type|request-id|id-2)|Expires: 0)(:|$)`)
	// capitalized are the headers that S3 writes in lower case, and MinIO does not.
	capitalized = regexp.MustCompile(`^X-Amz-(Request-Id|Id-2|Checksum-.*|Storage-Class):`)
)

// lowerName returns a header line with its name in lower case.
func lowerName(line string) string {
	name, value, _ := strings.Cut(line, ":")
	return strings.ToLower(name) + ":" + value
}

// explainHeader returns the difference that accounts for a header line which only one side has, or "".
func explainHeader(line string, isFromMinIO bool, there, here response) string {
	hasObject := here.status/100 == 2 && here.header("Last-Modified") != ""
	switch {
	case isFromMinIO && (onlyMinIO.MatchString(line) || ofContent.MatchString(line) && !hasObject):
		return ownHeaders
	case isFromMinIO && capitalized.MatchString(line) && slices.Contains(here.headers, lowerName(line)):
		return s3Headers
	case !isFromMinIO && slices.ContainsFunc(there.headers, func(own string) bool { return capitalized.MatchString(own) && lowerName(own) == line }):
		return s3Headers
	case !isFromMinIO && onlyS3.MatchString(line):
		return s3Headers
	case here.status >= http.StatusBadRequest && !strings.HasPrefix(strings.ToLower(line), "x-amz-"):
		return s3Errors
	}
	return ""
}

// fits reports whether two responses differ as the difference says.
func fits(difference string, there, here response) bool {
	switch isTaken := func(r response) bool { return r.status < http.StatusBadRequest }; difference {
	case takesMore:
		return !isTaken(there) && isTaken(here)
	case unstorable:
		return isTaken(there) && !isTaken(here)
	case slashPrefix:
		isShown := strings.Contains(here.body, "<Key>/") || here.meaning() == "InvalidArgument"
		return !strings.Contains(there.body, "<Key>") && isShown
	case cors:
		return isTaken(here) && here.header("Access-Control-Allow-Origin") == there.header("Access-Control-Allow-Origin")
	case conditions, unsigned, ambiguous:
		return isTaken(there)
	}
	return false
}
