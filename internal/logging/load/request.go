package load

import (
	"cmp"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxLabel bounds the names of a row, and maxText the object name and the reason of a trace line, in bytes.
	maxLabel  = 160
	maxText   = 4 << 10
	maxMethod = 12
)

// Labels say who has sent a request, and what it asks for.
type Labels struct {
	// Key, Parent and Owner are empty unless the signature is valid.
	Key, Parent, Owner string
	// ClaimedKey is an existing key that the request names without a valid signature. Only traces use it.
	ClaimedKey string
	// IsAnonymous means that the request is accepted without a signature.
	IsAnonymous             bool
	Address                 netip.Addr
	Operation, Bucket, Name string
}

// Request is one request in a Recorder. Its zero value is ready.
type Request struct {
	// Received and Sent are the bytes of the bodies that no table has counted yet.
	Received, Sent atomic.Uint64
	keys           [tableCount]rowKey
	// position is 1 plus the index in Recorder.running, or 0.
	position int
}

// Result is how a request has ended.
type Result struct {
	Took   time.Duration
	Status int
	Code   string
	// IsCutByFault means that a failure has ended the response after its status was sent.
	IsCutByFault bool
	// IsDelayed means that the request has waited for a rate limit.
	IsDelayed bool
	// IsStream marks an endless response, whose duration is not a latency.
	IsStream bool
}

func (r *Result) isSlowDown() bool { return r.Code == "SlowDown" }

// IsRefused reports whether the request was rejected. It excludes 404 and 412, with which correct clients test for an object.
func (r *Result) IsRefused() bool {
	return r.Status/100 == 4 && r.Status != http.StatusNotFound && r.Status != http.StatusPreconditionFailed ||
		r.Status == http.StatusNotImplemented || r.isSlowDown()
}

// IsFailed reports whether the cluster or the gateway has failed.
func (r *Result) IsFailed() bool { return !r.IsRefused() && (r.Status/100 == 5 || r.IsCutByFault) }

// rowKeys returns the request's row in each table. A key without a name means no row.
func (l *Labels) rowKeys() (keys [tableCount]rowKey) {
	key := rowKey{l.Key, l.Parent, l.Owner}
	// STS sessions count for their parent, because a client can have any number of them.
	switch id, isOfKey := strings.CutPrefix(l.Parent, "key/"); {
	case isOfKey:
		key.name, key.parent = id, ""
	case l.Parent != "" && access.IsSessionID(l.Key):
		key.name = "(sessions)"
	case l.IsAnonymous:
		key.name = "(anonymous)"
	case l.Key == "":
		key.name = "(unauthenticated)"
	}
	keys[pb.LoadRow_TOTAL].name = "total"
	keys[pb.LoadRow_KEY] = key
	keys[pb.LoadRow_USER] = rowKey{name: key.parent, owner: l.Owner}
	keys[pb.LoadRow_BUCKET].name = cmp.Or(l.Bucket, "(none)")
	if l.Bucket != "" && protocol.CheckBucket(l.Bucket) != nil {
		keys[pb.LoadRow_BUCKET].name = "(invalid)"
	}
	keys[pb.LoadRow_ADDRESS].name = l.address()
	keys[pb.LoadRow_OPERATION].name = cmp.Or(l.Operation, "(unknown)")
	return keys
}

func (l *Labels) address() string {
	if !l.Address.IsValid() {
		return "(unknown)"
	}
	return l.Address.String()
}

// clip returns a copy of text that is valid UTF-8, as protobuf requires, and has at most limit bytes.
func clip(text string, limit int) string {
	return strings.Clone(strings.ToValidUTF8(text[:min(len(text), limit)], "?"))
}

// credentials matches the secret parameters of a URL. They become part of the object name if a client escapes the
// question mark of a presigned URL.
var credentials = regexp.MustCompile(`(?i)((?:signature|token|credential|accesskeyid|customer-key(?:-md5)?)(?:=|%(?:25)*3d))[^&"]*`)

// redact is clip for a text that a client may have chosen.
func redact(text string, limit int) string {
	if text = clip(text, limit); strings.ContainsAny(text, "=%") {
		return credentials.ReplaceAllString(text, "${1}REDACTED")
	}
	return text
}
