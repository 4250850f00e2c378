package access

import (
	"encoding/binary"

	"github.com/ashlar/ashlar/protocol"
)

// Delegation identifies the S3 client on whose behalf a gateway sends a request. With neither a Ticket nor an Owner,
// the client is anonymous. It is sent in the body of each request, because batched requests share their headers. It
// never enters the Raft log.
type Delegation struct {
	// Ticket proves that the gateway may act for an access key that the cluster manages.
	Ticket Ticket
	// Key, Owner and Verbs describe an access key that only the gateway knows. The key has the permissions Verbs in its
	// tenant's buckets, limited by the gateway's own grants.
	Key, Owner string
	Verbs      Verbs
	// Serves is the S3 request: its Action, Bucket, Name and VersionID. It is zero if it has no single action.
	Serves Request
	Facts  Facts
	// IsVisitor marks an anonymous client of a bucket's website.
	IsVisitor bool
}

// The wire format of a Delegation:
//
//	format byte: 1, or 2 for a visitor │ verbs 4 │ ticket │ key │ owner │ action │ bucket │ name │ version id │ key and value of each fact
//
// Every string has a 2-byte length prefix. Numbers are big-endian. Every gateway request carries a delegation, so
// parsing avoids copying the strings.
const (
	delegationFormat = 1
	visitorFormat    = 2
	delegationTexts  = 1 + 4
	// MaxDelegation bounds a delegation, in bytes. Ten tags with the longest texts fit beside 8 KiB of headers.
	MaxDelegation = 48 << 10
	// MaxFacts bounds the condition values of a delegation.
	MaxFacts = 100
)

// Encode returns d in its wire format. The error is TooLarge.
func (d *Delegation) Encode() ([]byte, error) {
	action := ""
	if d.Serves.Action >= GetObject {
		action = actions[d.Serves.Action].name
	}
	texts := [...]string{string(d.Ticket), d.Key, d.Owner, action, d.Serves.Bucket, d.Serves.Name, d.Serves.VersionID}
	size := delegationTexts
	for _, text := range texts {
		size += 2 + len(text)
	}
	for _, f := range d.Facts {
		size += 4 + len(f.Key) + len(f.Value)
	}
	if size > MaxDelegation || len(d.Facts) > MaxFacts {
		return nil, protocol.Errorf(protocol.TooLarge,
			"the headers and parameters that a policy condition can test have %d values and %d bytes; the limits are %d and %d",
			len(d.Facts), size, MaxFacts, MaxDelegation)
	}
	b := binary.BigEndian.AppendUint32(append(make([]byte, 0, size), delegationFormat), uint32(d.Verbs))
	if d.IsVisitor {
		b[0] = visitorFormat
	}
	for _, text := range texts {
		b = appendText(b, text)
	}
	for _, f := range d.Facts {
		b = appendText(appendText(b, f.Key), f.Value)
	}
	return b, nil
}

func appendText(b []byte, text string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(text))), text...)
}

// cutText is the reverse of appendText.
func cutText(b string) (text, rest string, ok bool) {
	if len(b) < 2 {
		return "", "", false
	}
	end := 2 + int(b[0])<<8 + int(b[1])
	if len(b) < end {
		return "", "", false
	}
	return b[2:end], b[end:], true
}

// ParseDelegation reads what Encode has returned. The error is InvalidArgument, or Unsupported for what a later release
// has sent.
func ParseDelegation(b string) (d Delegation, err error) {
	if d.IsVisitor = len(b) > 0 && b[0] == visitorFormat; len(b) > 0 && b[0] != delegationFormat && !d.IsVisitor {
		return d, protocol.Errorf(protocol.Unsupported,
			"the gateway sent its client's identity in a format that this metaserver does not support; upgrade the metaservers")
	}
	ok := len(b) >= delegationTexts && len(b) <= MaxDelegation
	if ok {
		d.Verbs, b = Verbs(binary.BigEndian.Uint32([]byte(b[1:delegationTexts]))), b[delegationTexts:]
	}
	var texts [7]string
	for i := 0; ok && i < len(texts); i++ {
		texts[i], b, ok = cutText(b)
	}
	const usualFacts = 8
	d.Facts = make(Facts, 0, usualFacts)
	for ok && b != "" && len(d.Facts) < MaxFacts {
		var f Fact
		if f.Key, b, ok = cutText(b); ok {
			f.Value, b, ok = cutText(b)
		}
		d.Facts = append(d.Facts, f)
	}
	d.Ticket, d.Key, d.Owner = Ticket(texts[0]), texts[1], texts[2]
	d.Serves = Request{Bucket: texts[4], Name: texts[5], VersionID: texts[6]}
	isVouched := d.Key != "" || d.Owner != "" || d.Verbs != 0
	if !ok || b != "" || isVouched && (d.Ticket != "" || d.Owner == "") || d.IsVisitor && (isVouched || d.Ticket != "") || d.Verbs&^(All|Special) != 0 {
		return Delegation{}, protocol.Errorf(protocol.InvalidArgument, "the client identity that the gateway sent is malformed")
	}
	if action := texts[3]; action != "" {
		if d.Serves.Action = FindAction(action); d.Serves.Action == 0 {
			return Delegation{}, protocol.Errorf(protocol.Unsupported, "this metaserver does not know the action %s; upgrade the metaservers",
				protocol.Quote(action))
		}
	}
	return d, nil
}
