//go:build scenarios

package miniowire

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// recording has the requests of one call of an SDK, or of a few related calls. Its lines in a file are:
//
//	call FIXTURE TITLE        the bucket is prepared by the recording whose title is FIXTURE
//	signed METHOD TARGET      begins a request; so do "presigned" and "anonymous"
//	header NAME: VALUE
//	policy STRING             the policy of a form; strings are quoted as in Go
//	body STRING               appends to the body
//	repeat COUNT STRING       appends COUNT times
//	trailer NAME:VALUE
//	status CODE               what MinIO responded to the SDK
//
// A variable such as ${UploadId} stands for a value that depends on the server or on the time.
type recording struct {
	fixture, title string
	steps          []*step
}

type step struct {
	request
	policy string
	status int
}

func (s *step) isWrite() bool { return s.method != http.MethodGet && s.method != http.MethodHead }

func (s *step) String() string {
	return fmt.Sprintf("%s %s %q %#.2000q", s.method, s.target, s.headers, s.body)
}

func readRecordings(t *testing.T, path string) (all []*recording) {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	signingOf := map[string]signing{"signed": headerV4, "presigned": presignedV4, "anonymous": notSigned}
	var r *recording
	for i, line := range strings.Split(string(text), "\n") {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		first, second, _ := strings.Cut(rest, " ")
		switch {
		case word == "call":
			r = &recording{fixture: first, title: second}
			all = append(all, r)
		case signingOf[word] != "":
			r.steps = append(r.steps, &step{request: call(first, second).signed(signingOf[word])})
		case word != "":
			err = r.steps[len(r.steps)-1].addLine(word, rest)
		}
		if err != nil {
			t.Fatalf("%s:%d: %v", path, i+1, err)
		}
	}
	return all
}

func (s *step) addLine(word, rest string) (err error) {
	var piece string
	count := 1
	switch word {
	case "header":
		s.headers = append(s.headers, rest)
	case "trailer":
		s.trailers = append(s.trailers, rest)
	case "policy":
		s.policy, err = strconv.Unquote(rest)
	case "body":
		piece, err = strconv.Unquote(rest)
	case "repeat":
		_, err = fmt.Sscanf(rest, "%d %q", &count, &piece)
	case "status":
		s.status, err = strconv.Atoi(rest)
	default:
		err = fmt.Errorf("unknown word %q", word)
	}
	s.body += strings.Repeat(piece, count)
	return err
}

// player sends recorded requests to one bucket of one server, and takes the values of variables from the responses.
type player struct {
	address   string
	variables map[string]string
	versions  []string
}

var (
	variable   = regexp.MustCompile(`\$\{\w+\}`)
	cursor     = regexp.MustCompile(`<(UploadId|Next\w+)>([^<]+)`)
	partNumber = regexp.MustCompile(`partNumber=(\d+)`)
	partETag   = regexp.MustCompile(`[0-9a-f]{32,}(-\w+)?`)
)

func (p *player) valueOf(name string) string { return p.variables[strings.Trim(name, "${}")] }

func (p *player) fill(text string) string { return variable.ReplaceAllStringFunc(text, p.valueOf) }

func (p *player) signPolicy(policy string) {
	now := time.Now().UTC()
	p.variables["Date"] = now.Format(isoTime)
	p.variables["Credential"] = keyID + "/" + scopeAt(now)
	p.variables["Expiration"] = now.Add(time.Hour).Format("2006-01-02T15:04:05.000Z")
	p.variables["Policy"] = base64.StdEncoding.EncodeToString([]byte(p.fill(policy)))
	p.variables["Signature"] = macV4(p.variables["Policy"], now)
}

func (p *player) send(t *testing.T, r request) response {
	r.target = variable.ReplaceAllStringFunc(r.target, func(name string) string { return sigv4.Escape(p.valueOf(name), false) })
	r.isEndless = strings.Contains(r.target, "events=")
	r.body = p.fill(r.body)
	sum := md5.Sum([]byte(r.body))
	p.variables["MD5"] = base64.StdEncoding.EncodeToString(sum[:])
	r.headers = slices.Clone(r.headers)
	for i, line := range r.headers {
		r.headers[i] = p.fill(line)
		if name, value := cutHeader(line); name == "x-amz-content-sha256" {
			r.signedHash = value
		}
	}
	r.unsigned = []string{"User-Agent: MinIO (Linux; amd64) minio-java/8.5.17"} // The responses are judged by the strictest SDK.
	got, err := send(p.address, r)
	if err != nil {
		t.Fatalf("%v at %s: %v", r, p.address, err)
	}
	return got
}

func (p *player) play(t *testing.T, s *step) response {
	if s.policy != "" {
		p.signPolicy(s.policy)
	}
	got := p.send(t, s.request)
	for _, found := range cursor.FindAllStringSubmatch(got.body, -1) {
		name, value := found[1], html.UnescapeString(found[2])
		if strings.HasSuffix(name, "Marker") && strings.Contains(s.target, "encoding-type=url") {
			value, _ = url.QueryUnescape(value)
		}
		p.variables[name] = value
	}
	if found := partNumber.FindStringSubmatch(s.target); found != nil {
		p.variables["Part"+found[1]] = partETag.FindString(got.header("ETag") + got.body)
	}
	if id := got.header("x-amz-version-id"); id != "" && id != "null" && !slices.Contains(p.versions, id) {
		p.versions = append(p.versions, id)
		p.variables[fmt.Sprint("Version", len(p.versions))] = id
	}
	return got
}
