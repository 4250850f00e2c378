package s3_test

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestModel sends each member of each request in S3's API model. A member is in one of three classes:
//
//   - honoured: it has a sample in request_samples_test.go, whose outcome changes if the member is left out;
//   - ignored: it is in IgnoredMembers, and so in the manual, and the outcome is the same without it;
//   - refused: every other one gets an error that names it, and the request changes nothing.
//
// Each operation with a document also gets text, JSON, nothing, and the documents of the others.
//
// The tier ci reads testdata/s3-model.txt, so a new botocore cannot break it, and sends only the refused members. The
// full tier sends all, and takes the model from the botocore in ASHLAR_S3_CLIENTS if that is set.
func TestModel(t *testing.T) {
	w := newEncryptableWorld(t)
	w.requireEncryption()
	registerWebhook(t, w, "hook")
	m := &modelWalk{served: make(chan s3.Served, 1), counts: map[string]int{}}
	m.watched = w.in(t)
	m.watched.server = w.serve(s3.Config{AllowPublic: true, Served: func(s s3.Served) { m.served <- s }})
	model := readModel(t)
	for _, op := range model {
		if op.root != "" && len(op.samples()) > 0 && !slices.Contains(m.roots, op.root) {
			m.roots = append(m.roots, op.root)
		}
	}
	for _, op := range model {
		t.Run(op.name, func(t *testing.T) {
			m.world, m.watched = w.in(t), m.watched.in(t)
			m.walk(op)
		})
	}
	t.Log(m.counts)
	if m.counts["operations"] < 70 && m.counts["tried"] == len(model) {
		t.Errorf("only %d operations are served", m.counts["operations"])
	}
}

// modelOperation is a line of the model. A member is a header, a ?parameter or the /path/of/an/element below root.
type modelOperation struct {
	name, method, path, selector, root string
	members, required                  []string
}

// The object of every request. postForm always uses this name.
const modelObject = "form"

func readModel(t *testing.T) (operations []modelOperation) {
	text, err := os.ReadFile("testdata/s3-model.txt")
	if clients := os.Getenv("ASHLAR_S3_CLIENTS"); clients != "" && tier.Includes(tier.Full) {
		t.Setenv("PATH", clients+":"+os.Getenv("PATH"))
		extract := exec.CommandContext(t.Context(), "python3", "testdata/extract-model.py")
		extract.Stderr = os.Stderr
		text, err = extract.Output()
	}
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			t.Log(strings.TrimSpace(line))
			continue
		}
		op := parseModelOperation(line)
		operations = append(operations, op)
		if op.name == "PutObject" { // The model has no forms. Their fields are the headers of an upload.
			op.name = "PostObject"
			operations = append(operations, op)
		}
	}
	if len(operations) < 100 {
		t.Fatalf("the model has only %d operations", len(operations))
	}
	return operations
}

func parseModelOperation(line string) modelOperation {
	words := strings.Fields(line)
	op := modelOperation{name: words[0], method: words[1]}
	op.path, op.selector, _ = strings.Cut(words[2], "?")
	for _, word := range words[3:] {
		name, isRequired := strings.CutPrefix(word, "*")
		if strings.HasPrefix(name, "/") {
			op.root, name, _ = strings.Cut(name[1:], "/")
			name = "/" + name
		}
		// Nothing else tells ListDirectoryBuckets from ListBuckets.
		if isRequired || name == "?max-directory-buckets" {
			op.required = append(op.required, name)
		}
		if name != "content-length" { // It is a part of HTTP.
			op.members = append(op.members, name)
		}
	}
	return op
}

// sample is a request as a list of MEMBER=VALUE.
type sample []string

func (s sample) find(member string) int {
	return slices.IndexFunc(s, func(one string) bool { return strings.HasPrefix(one, member+"=") })
}

func (s sample) without(member string) sample {
	at := s.find(member)
	return slices.Concat(s[:at], s[at+1:])
}

// with adds the members that s lacks.
func (s sample) with(more ...string) sample {
	for _, one := range more {
		if member, _, _ := strings.Cut(one, "="); s.find(member) < 0 {
			s = append(slices.Clip(s), one)
		}
	}
	return s
}

func (op modelOperation) samples() []string {
	return operationSamples[cmp.Or(s3.SharedRoutes[op.name], op.name)]
}

// plain returns a request that works.
func (op modelOperation) plain() (s sample) {
	if own := op.samples(); len(own) > 0 {
		s = strings.Fields(own[0])
	}
	for _, member := range op.required {
		s = s.with(member + "=" + cmp.Or(requiredValues[member], "1"))
	}
	return s
}

// sampleOf returns a request in which a member has an effect, or nil.
func (op modelOperation) sampleOf(member string) sample {
	for _, text := range op.samples() {
		if s := sample(strings.Fields(text)); s.find(member) >= 0 {
			return s.with(slices.DeleteFunc(op.plain(), func(one string) bool { return one[0] == '/' })...)
		}
	}
	for _, text := range memberSamples {
		if strings.HasPrefix(text, member+"=") {
			return op.plain().with(strings.Fields(text)...)
		}
	}
	if slices.Contains(op.required, member) {
		return op.plain()
	}
	return nil
}

func (op modelOperation) ignores(member string) bool {
	for _, ignored := range s3.IgnoredMembers {
		if strings.Contains(op.name, ignored.In) && slices.Contains(strings.Fields(ignored.Members), member[strings.LastIndex(member, "/")+1:]) {
			return true
		}
	}
	return false
}

func (op modelOperation) isRead() bool { return op.method == "GET" || op.method == "HEAD" }

type modelWalk struct {
	*world
	// watched has a gateway that reports each request to served.
	watched *world
	served  chan s3.Served
	buckets int
	counts  map[string]int
	// roots has the root elements of the served documents.
	roots []string
}

func (m *modelWalk) walk(op modelOperation) {
	m.counts["tried"]++
	f := m.newFixture(op)
	m.watched.sendSample(op, f, op.plain())
	plain := <-m.served
	switch {
	case plain.Operation != "" && plain.Operation != op.name && plain.Operation != s3.SharedRoutes[op.name]:
		m.t.Fatalf("it is taken for %s", plain.Operation)
	case plain.Code == "NotImplemented" && len(op.samples()) == 0:
		return
	case plain.Operation == "", plain.Status >= 300 && !op.isRead() && op.name != "DeleteBucket":
		m.t.Fatalf("it is neither served nor refused: %d %s; give it a sample", plain.Status, plain.Code)
	}
	m.counts["operations"]++
	if op.root != "" || op.name == "PutBucketPolicy" {
		m.checkWrongBodies(op, f)
	}
	// The plain request has changed f, so repeating it might change nothing.
	untouched := sync.OnceValue(func() fixture { return m.newFixture(op) })
	outcomes := map[string]string{}
	outcomeOf := func(s sample) string {
		key := strings.Join(s, " ")
		if outcomes[key] == "" {
			outcomes[key] = m.observe(op, f, s)
		}
		return outcomes[key]
	}
	sendsAll := tier.Includes(tier.Full)
	if sendsAll && outcomeOf(op.plain()) != m.observe(op, f, op.plain()) {
		m.t.Fatalf("the same request has another outcome, so every member would seem to have an effect:\n%s", outcomeOf(op.plain()))
	}
	for _, member := range op.members {
		switch s := op.sampleOf(member); {
		case op.ignores(member):
			m.counts["ignored"]++
			s = op.plain().with(member + "=1")
			if sendsAll && outcomeOf(s) != outcomeOf(s.without(member)) {
				m.t.Errorf("%s is not ignored:\n%s", member, outcomeOf(s))
			}
		case s != nil:
			m.counts["honoured"]++
			if sendsAll {
				m.checkHonoured(member, outcomeOf(s), outcomeOf(s.without(member)))
			}
		default:
			m.counts["refused"]++
			m.checkRefused(op, untouched(), member)
		}
	}
}

// checkWrongBodies takes a fixture that has the setting, so that a request which wipes it is noticed.
func (m *modelWalk) checkWrongBodies(op modelOperation, f fixture) {
	if op.name == "CreateBucket" || op.method == "POST" { // Their plain request cannot be repeated.
		f = m.newFixture(op)
	}
	var rest sample
	var elements []string
	for _, one := range op.plain() {
		if element, isElement := strings.CutPrefix(one, "/"); isElement {
			elements = append(elements, element)
		} else if !strings.HasPrefix(one, "body=") {
			rest = append(rest, one)
		}
	}
	own := writeElement(op.root, elements)
	bodies := []string{
		"Buy milk.", `{"Status": "Enabled"}`, "{}", "\n", `<?xml version="1.0"?>`, "<!-- none -->",
		"<" + op.root + ">a=b</" + op.root + ">", `{"body": "` + own + `"}`, writeElement("AccelerateConfiguration", elements),
	}
	if op.name != "CreateBucket" {
		bodies = append(bodies, "")
	}
	for _, root := range m.roots {
		if root != op.root {
			bodies = append(bodies, "<"+root+"/>", writeElement(root, elements))
		}
	}
	before := m.readState(op, f)
	for _, body := range bodies {
		m.counts["wrong bodies"]++
		if got := m.sendSample(op, f, rest.with("body="+body)); got.status != http.StatusBadRequest {
			m.t.Errorf("the body %q gets %d %s", body, got.status, got.body)
		}
	}
	if after := m.readState(op, f); after != before {
		m.t.Errorf("wrong bodies have changed\n%s\nto\n%s", before, after)
	}
}

func (m *modelWalk) checkHonoured(member, with, without string) {
	if strings.Contains(with, "NotImplemented") || strings.Contains(with, "MalformedXML") {
		m.t.Errorf("the sample of %s is refused:\n%s", member, with)
	}
	if with == without {
		m.t.Errorf("%s has no effect:\n%s", member, with)
	}
}

func (m *modelWalk) checkRefused(op modelOperation, f fixture, member string) {
	before := m.readState(op, f)
	got := m.sendSample(op, f, op.plain().with(member+"=1"))
	// The error may name the element in which the member is, if only this member has brought that.
	plain := strings.Join(op.plain(), " ")
	message := strings.ToLower(between(got.body, "<Message>", "</Message>"))
	isNamed := slices.ContainsFunc(strings.Split(member, "/"), func(name string) bool {
		isNew := !strings.Contains(plain, "/"+name+"/")
		return name != "" && isNew && strings.Contains(message, strings.ToLower(strings.TrimPrefix(name, "?")))
	})
	if !isNamed {
		m.t.Errorf("%s is in no class: refuse it by name, give it a sample, or add it to IgnoredMembers. It gets %d %s", member, got.status, got.body)
	} else if after := m.readState(op, f); after != before {
		m.t.Errorf("%s is refused, but changes\n%s\nto\n%s", member, before, after)
	}
}

// fixture is a bucket with what an operation needs. The fields replace the variables in samples.
type fixture struct{ bucket, version, upload, etag string }

func (m *modelWalk) newFixture(op modelOperation) (f fixture) {
	m.buckets++
	f.bucket = fmt.Sprintf("model-%05d", m.buckets)
	if op.name == "CreateBucket" {
		return f
	}
	at := "/" + f.bucket + "/"
	m.must(200, "PUT", "/"+f.bucket, "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	isOnObjects := strings.Contains(op.path, "{Key+}") || strings.HasPrefix(op.name, "List") || op.name == "DeleteObjects"
	if !isOnObjects {
		return f
	}
	if slices.Contains(op.required, "x-amz-copy-source") {
		m.must(200, "PUT", at+"source", "source")
	}
	if op.name == "GetObjectAttributes" {
		id := m.beginUpload(at + modelObject)
		m.must(200, "POST", at+modelObject+"?uploadId="+id, completion(m.putPart(at+modelObject, id, 1, "part")))
		return f
	}
	f.version = m.must(200, "PUT", at+modelObject, "old content", "X-Amz-Checksum-Sha256", sha256Of("old content"), "X-Amz-Tagging", "old=tag",
		"X-Amz-Object-Lock-Mode", "GOVERNANCE", "X-Amz-Object-Lock-Retain-Until-Date", inYears(2)).header.Get("X-Amz-Version-Id")
	if slices.Contains(op.required, "?uploadId") || op.name == "ListMultipartUploads" {
		f.upload = m.beginUpload(at+modelObject, "X-Amz-Checksum-Algorithm", "CRC32")
		f.etag = m.putPart(at+modelObject, f.upload, 1, "old part")
	}
	return f
}

func inYears(n int) string { return time.Now().AddDate(n, 0, 0).UTC().Format(time.RFC3339) }

func (f fixture) pathOf(op modelOperation) string {
	return strings.NewReplacer("{Bucket}", f.bucket, "{Key+}", modelObject).Replace(op.path)
}

func (w *world) sendSample(op modelOperation, f fixture, s sample) reply {
	values := strings.NewReplacer("$BUCKET", f.bucket, "$OBJECT", modelObject, "$VERSION", f.version, "$UPLOAD", f.upload, "$ETAG", f.etag,
		"$SOON", inYears(1), "$LATER", inYears(3), "$PAST", "Sat, 01 Jan 2000 00:00:00 GMT", "$FUTURE", "Fri, 01 Jan 2500 00:00:00 GMT")
	query, body, conditions := op.selector, "", ""
	var header, elements []string
	for _, one := range s {
		member, value, _ := strings.Cut(values.Replace(one), "=")
		switch {
		case member == "body":
			body = value
		case member[0] == '?':
			query += "&" + member[1:] + "=" + url.QueryEscape(value)
		case member[0] == '/':
			elements = append(elements, member[1:]+"="+value)
		default:
			if member == "x-amz-meta-" {
				member += "color"
			}
			header = append(header, member, value)
			conditions += fmt.Sprintf(`, ["starts-with", "$%s", ""]`, member)
		}
	}
	if op.name == "PostObject" {
		return w.postForm(f.bucket, conditions, header...)
	}
	if len(elements) > 0 {
		body = writeElement(op.root, elements)
	}
	return w.do(op.method, f.pathOf(op)+"?"+strings.TrimPrefix(query, "&"), body, header...)
}

// writeElement returns the XML of an element with a list of PATH=VALUE.
func writeElement(name string, content []string) string {
	attributes, inner, children := "", "", map[string][]string{}
	for _, one := range content {
		path, value, _ := strings.Cut(one, "=")
		switch child, rest, isNested := strings.Cut(path, "/"); {
		case isNested:
			children[child] = append(children[child], rest+"="+value)
		case path[0] == '@':
			attributes += fmt.Sprintf(" %s=%q", path[1:], value)
		default:
			inner += "<" + path + ">" + value + "</" + path + ">"
		}
	}
	for _, child := range slices.Sorted(maps.Keys(children)) {
		inner += writeElement(child, children[child])
	}
	return "<" + name + attributes + ">" + inner + "</" + name + ">"
}

// observe returns the response to a request, and the state after it. Each change gets a bucket of its own.
func (m *modelWalk) observe(op modelOperation, f fixture, s sample) string {
	if op.isRead() {
		return describeReply(m.sendSample(op, f, s))
	}
	f = m.newFixture(op)
	got := m.sendSample(op, f, s)
	if id := between(got.body, "<UploadId>", "</UploadId>"); id != "" {
		path := f.pathOf(op)
		m.must(200, "POST", path+"?uploadId="+id, completion(m.putPart(path, id, 1, "part")))
	}
	return describeReply(got) + m.readState(op, f)
}

func (m *modelWalk) readState(op modelOperation, f fixture) (state string) {
	bucket := "/" + f.bucket
	object := bucket + "/" + modelObject
	var paths []string
	switch {
	case op.isRead():
	case op.name == "CreateBucket":
		paths = []string{bucket + "?acl", bucket + "?tagging", bucket + "?object-lock", bucket + "?ownershipControls"}
	case f.upload != "":
		paths = []string{object, object + "?uploadId=" + f.upload}
	case f.version != "":
		paths = []string{object, object + "?acl", object + "?tagging", bucket + "?uploads"}
	default:
		paths = []string{bucket + "?" + op.selector}
	}
	for _, path := range paths {
		state += describeReply(m.do("GET", path, "", "X-Amz-Checksum-Mode", "ENABLED"))
	}
	return state
}

// varying matches what differs between two runs of the same request: buckets, ids and times.
var varying = regexp.MustCompile(`model-\d+|\bv\d+\.[\d.]+|<(RequestId|HostId|UploadId|VersionId|DeleteMarkerVersionId)>[^<]*|` +
	`\d{4}-\d\d-\d\dT[\d:.]+Z|\w{3}, \d\d \w{3} \d{4} [\d:]+ GMT`)

func describeReply(got reply) string {
	for _, name := range []string{"X-Amz-Request-Id", "X-Amz-Id-2", "Content-Length", "X-Amz-Version-Id", "X-Amz-Copy-Source-Version-Id"} {
		got.header.Del(name)
	}
	return varying.ReplaceAllString(fmt.Sprintln(got.status, got.header, got.body), "*")
}
