package report

import (
	"encoding/hex"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Audit is a line of `ashlar audit -o json`.
type Audit struct {
	Version string `json:"version"`
	// Kind is one of AuditKinds.
	Kind     string `json:"kind"`
	AtUnixMs int64  `json:"at_unix_ms"`
	// Request is the id of the request that caused the deletion, or "leader" if the
	// leader decided it.
	Request string        `json:"request"`
	Session string        `json:"session,omitempty"`
	Bucket  string        `json:"bucket,omitempty"`
	Prefix  string        `json:"prefix,omitempty"`
	Objects []AuditObject `json:"objects,omitempty"`
	Hashes  []string      `json:"hashes,omitempty"`
	// Nodes are the nodes of the hashes, one for each hash, or the node that was added, removed or stopped.
	Nodes []uint32 `json:"nodes,omitempty"`
	// Causes are the versions of the log entries that led to this one.
	Causes []string `json:"causes,omitempty"`
	Upload string   `json:"upload,omitempty"`
	// AcceptLoss and CriticalBlocks are about a node that was removed: whether the
	// operator accepted a loss, and how many blocks had too few copies without the node.
	AcceptLoss     bool   `json:"accept_loss,omitempty"`
	CriticalBlocks uint64 `json:"critical_blocks,omitempty"`
	Upto           string `json:"upto,omitempty"`
	// Key is the key, certificate or join token that was made, rotated or revoked, or the metaserver that was
	// added or removed. ByKey is the key that the request came with.
	Key   string `json:"key,omitempty"`
	ByKey string `json:"by_key,omitempty"`
	// From is the IP address that the request came from, and ByCertificate the role, and the id if
	// there is one, in its certificate.
	From          string `json:"from,omitempty"`
	ByCertificate string `json:"by_certificate,omitempty"`
	// ForKey is the key of the S3 client for which a gateway sent the request.
	ForKey string `json:"for_key,omitempty"`
	// ByKeyName is the name of the sender's key, and KeyName that of Key.
	ByKeyName string `json:"by_key_name,omitempty"`
	KeyName   string `json:"key_name,omitempty"`
	// ClientFrom is the IP address of the client of a gateway or a console, which is itself at From. ForAnonymous is set if
	// that client had no key, and ForLocalKey if it had one that only the gateway knows.
	ClientFrom   string `json:"client_from,omitempty"`
	ForAnonymous bool   `json:"for_anonymous,omitempty"`
	ForLocalKey  string `json:"for_local_key,omitempty"`
	// Omitted is set if the log has dropped rows that followed this one, with the same sender, bucket and kind.
	Omitted *AuditOmitted `json:"omitted,omitempty"`
	// Actor is the user or STS session that sent the request. Identity is the identity that the audit record is about,
	// or the user of the access key that it is about.
	Actor    *AuditActor    `json:"actor,omitempty"`
	Identity *AuditIdentity `json:"identity,omitempty"`
	// Settings lists the changed settings, and Changes the changes to nodes in the placement layout.
	Settings []AuditSetting `json:"settings,omitempty"`
	Changes  []Change       `json:"changes,omitempty"`
	// Changed names what was set or removed in a bucket or an object, such as "no cors".
	Changed []string `json:"changed,omitempty"`
	// Rule is the id of the lifecycle rule that has expired something.
	Rule string `json:"rule,omitempty"`
	// Role is the role of the join token or new certificate. Token is the join token with which the certificate was
	// obtained.
	Role  string `json:"role,omitempty"`
	Token string `json:"token,omitempty"`
	// ToBucket and ToPrefix are where a job copies or moves the objects of Bucket and Prefix to.
	ToBucket string `json:"to_bucket,omitempty"`
	ToPrefix string `json:"to_prefix,omitempty"`
	// Undone is set if a restore is an undo. It has the senders whose changes that takes back.
	Undone client.Sender `json:"undone,omitempty"`
	// Address is that of the server that was added or removed.
	Address string `json:"address,omitempty"`
}

// AuditOmitted counts the objects of dropped rows, or the rows if they had none. Prefix is the folder of all the objects.
type AuditOmitted struct {
	Count       uint64 `json:"count"`
	UntilUnixMs int64  `json:"until_unix_ms"`
	Prefix      string `json:"prefix,omitempty"`
}

// AuditActor is a user or an STS session.
type AuditActor struct {
	// Name is the principal, as in user/ann, role/ci or key/ID.
	Name  string `json:"name"`
	Owner string `json:"owner"`
	// Session is the name of the STS session, and Subject the sub claim of its OIDC token.
	Session string `json:"session,omitempty"`
	Subject string `json:"subject,omitempty"`
	// Key is the user's key, or the key that created the STS session.
	Key string `json:"key,omitempty"`
}

// Text names the actor in a few words.
func (a AuditActor) Text() string {
	words := a.Name + OfOwner(a.Owner)
	if a.Session != "" {
		words += ", session " + a.Session
	}
	if a.Subject != "" {
		words += ", subject " + a.Subject
	}
	return words
}

// OfOwner returns the owner as a suffix for an identity's name, or "" for the default owner.
func OfOwner(owner string) string {
	if owner == "" || owner == protocol.DefaultOwner {
		return ""
	}
	return " of " + owner
}

// AuditIdentity is a user, group, role, named policy or provider.
type AuditIdentity struct {
	Kind  string `json:"kind"`
	Owner string `json:"owner"`
	Name  string `json:"name"`
	ID    string `json:"id"`
}

// Text names the identity in a few words.
func (x AuditIdentity) Text() string {
	if x.Kind != identities.KindName(identities.Limit) {
		return x.Kind + " " + x.Name + OfOwner(x.Owner)
	}
	scope, name := identities.SplitLimit(x.Name)
	if scope == identities.ScopeOwner {
		return "limit of the owner " + x.Owner
	}
	return "limit of the " + scope + " " + name + OfOwner(x.Owner)
}

// AuditSetting is a setting that was changed. A setting that is on has the value 1.
type AuditSetting struct {
	Name   string `json:"name"`
	Before uint64 `json:"before"`
	After  uint64 `json:"after"`
}

// Text says how the setting has changed.
func (s AuditSetting) Text() string {
	switch s.Name { // the end of a conversion
	case "objects_converted":
		return text.Count(s.After, "object") + " converted"
	case "locked_objects_left":
		return text.Count(s.After, "locked version") + " not converted"
	}
	show := func(n uint64) string {
		switch {
		case s.Name != "code" && s.Name != "new_buckets_code":
			return strconv.FormatUint(n, 10)
		case n == 0:
			return "off"
		}
		return protocol.Code(n).String()
	}
	return s.Name + " from " + show(s.Before) + " to " + show(s.After)
}

// AuditObject is an object that was deleted or replaced, at the version Ended.
type AuditObject struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Ended   string `json:"ended"`
	// VersionID and DeleteMarker are set if the request named a version id, or only created a delete marker.
	VersionID    string `json:"version_id,omitempty"`
	DeleteMarker bool   `json:"delete_marker,omitempty"`
	// Bypassed means that the request bypassed the object version's governance retention.
	Bypassed bool `json:"bypassed,omitempty"`
}

// AuditKindName returns the word for a kind.
func AuditKindName(k pb.AuditKind) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(k.String(), "AUDIT_KIND_")), "_", "-")
}

// AuditKinds returns the words for all kinds, in the order of their numbers.
func AuditKinds() (words []string) {
	for _, n := range slices.Sorted(maps.Keys(pb.AuditKind_name)) {
		if n > 0 {
			words = append(words, AuditKindName(pb.AuditKind(n)))
		}
	}
	return words
}

// ParseAuditKind returns the kind that a word names. An unknown word is InvalidArgument.
func ParseAuditKind(word string) (pb.AuditKind, error) {
	for n := range pb.AuditKind_name {
		if n > 0 && AuditKindName(pb.AuditKind(n)) == word {
			return pb.AuditKind(n), nil
		}
	}
	return 0, protocol.Errorf(protocol.InvalidArgument, "there is no kind %s; the kinds are %s", protocol.Quote(word), strings.Join(AuditKinds(), ", "))
}

// dateAlone matches a date without a time of day. It may have a zone.
var dateAlone = regexp.MustCompile(`^\s*\d{4}-\d\d-\d\d(\s+(?i:utc|gmt|z|[+-][\d:]+))?\s*$`)

// ParseAuditUntil returns the end of a period. A date includes its whole day, and a time its whole second, so that a
// row's printed time selects it.
func ParseAuditUntil(input string, now time.Time) (time.Time, error) {
	until, err := text.ParsePast(input, now)
	if dateAlone.MatchString(input) {
		return until.AddDate(0, 0, 1), err
	}
	return until.Truncate(time.Second).Add(time.Second), err
}

// AuditOf converts a row from the wire format.
func AuditOf(r *pb.AuditRow) Audit {
	out := Audit{
		Version: versionText(r.GetVersion()), Kind: AuditKindName(r.GetKind()), AtUnixMs: r.GetAtUnixMs(), Request: r.GetRequest(),
		Session: hex.EncodeToString(r.GetSession()), Bucket: r.GetBucket(), Prefix: r.GetPrefix(), Nodes: r.GetNodes(),
		Upload: hex.EncodeToString(r.GetUpload()), AcceptLoss: r.GetAcceptLoss(), CriticalBlocks: r.GetCriticalBlocks(),
		Key: r.GetKey(), ByKey: r.GetByKey(), ByCertificate: r.GetByCertificate(), ForKey: r.GetForKey(), Role: r.GetRole(),
		Token: r.GetToken(), Address: r.GetAddress(), ToBucket: r.GetToBucket(), Undone: client.SenderFromWire(r.GetUndone()),
		ToPrefix: r.GetToPrefix(), Changed: r.GetChanged(), Rule: r.GetRule(),
		ByKeyName: r.GetByKeyName(), KeyName: r.GetKeyName(), ForAnonymous: r.GetForAnonymous(), ForLocalKey: r.GetForLocalKey(),
	}
	if o := r.GetOmitted(); o.GetCount() > 0 {
		out.Omitted = &AuditOmitted{o.GetCount(), o.GetUntilUnixMs(), o.GetPrefix()}
	}
	if from, ok := netip.AddrFromSlice(r.GetClientFrom()); ok {
		out.ClientFrom = from.String()
	}
	if a := r.GetActor(); a != nil {
		out.Actor = &AuditActor{a.GetParent(), a.GetOwner(), a.GetSession(), a.GetSubject(), a.GetKey()}
	}
	if x := r.GetIdentity(); x != nil {
		out.Identity = &AuditIdentity{identities.KindName(x.GetKind()), x.GetOwner(), x.GetName(), x.GetId()}
	}
	if from, ok := netip.AddrFromSlice(r.GetFrom()); ok {
		out.From = from.String()
	}
	for _, o := range r.GetObjects() {
		out.Objects = append(out.Objects, AuditObject{
			Name: o.GetName(), Version: versionText(o.GetVersion()), Ended: versionText(o.GetEnded()),
			VersionID: o.GetVersionId(), DeleteMarker: o.GetDeleteMarker(),
			Bypassed: o.GetBypassed(),
		})
	}
	for h := r.GetHashes(); len(h) >= protocol.HashSize; h = h[protocol.HashSize:] {
		out.Hashes = append(out.Hashes, hex.EncodeToString(h[:protocol.HashSize]))
	}
	for _, c := range r.GetCauses() {
		out.Causes = append(out.Causes, versionText(c))
	}
	for _, s := range r.GetSettings() {
		out.Settings = append(out.Settings, AuditSetting{Name: s.GetName(), Before: s.GetBefore(), After: s.GetAfter()})
	}
	if len(r.GetChanges()) > 0 {
		out.Changes = ChangesOf(r.GetChanges())
	}
	if r.GetUpto() != nil {
		out.Upto = versionText(r.GetUpto())
	}
	return out
}
