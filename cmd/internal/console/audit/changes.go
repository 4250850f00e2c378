package audit

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	maxSenders = 20
	// burstPause separates the bursts of one sender. It is longer than the pause between the audit log's summaries, so
	// that an attack with breaks is one row.
	burstPause = 10 * time.Minute
)

type changesView struct {
	Bucket, Since, Refusal string
	Senders                []*sender
	Unlisted               int
}

// sender is a key, a user, a certificate or a lifecycle rule that has changed a bucket.
type sender struct {
	// row is its first one in the period.
	row
	// Kinds counts the objects of each kind of row, or the rows that have none.
	Kinds                map[string]uint64
	Total                uint64
	LastUnixMs           int64
	First, Largest, last *burst
	// HasEarlier means that it has changed objects before the period, where an attack may thus have begun.
	HasEarlier       bool
	IsRevoked, IsOwn bool
}

// burst is a series of changes to objects without a pause.
type burst struct {
	Began                 time.Time
	Objects               uint64
	About, Before, Review string
	// Undo leads to the preview of an undo from Began on. It is "" if there can be none.
	Undo        string
	untilUnixMs int64
}

// showChanges is the page for an attack. It reads all rows of the bucket, of which the audit log has a limited number.
func showChanges(r *web.Request) error {
	v := changesView{Bucket: r.PathValue("bucket"), Since: cmp.Or(strings.TrimSpace(r.FormValue("since")), "7d")}
	since, err := text.ParsePast(v.Since, time.Now().UTC())
	if err != nil {
		v.Refusal = err.Error()
	} else if v.Senders, err = readSenders(r, v.Bucket, since); err != nil {
		return err
	}
	if len(v.Senders) > maxSenders {
		v.Senders, v.Unlisted = v.Senders[:maxSenders], len(v.Senders)-maxSenders
	}
	b, _ := r.Client.Bucket(r.Context(), v.Bucket) // A deleted bucket has rows too, and only a restore brings it back.
	for _, s := range v.Senders {
		if b.Versioning != client.VersioningOff || b.TrashKeep > 0 {
			s.offerUndo()
		}
		if s.SenderKey() != "" && s.ForLocalKey == "" {
			_, err := r.Admin.Key(r.Context(), s.SenderKey())
			s.IsRevoked, s.IsOwn = errors.Is(err, client.ErrNotFound), s.SenderKey() == r.Who.Key.ID
		}
	}
	page := r.BucketPage(v.Bucket, "changes")
	page.Data = v
	return r.Render("changes.html", page)
}

// readSenders returns who has changed a bucket since a time, the one with the most changes first.
func readSenders(r *web.Request, bucket string, since time.Time) ([]*sender, error) {
	senders, earlier := map[string]*sender{}, map[string]bool{}
	for found, err := range r.Client.Audit(r.Context(), client.AuditFilter{Bucket: bucket, Summaries: true}) {
		if err != nil {
			return nil, err
		}
		a := report.AuditOf(found)
		name, untilUnixMs := nameSender(a), max(a.AtUnixMs, found.GetOmitted().GetUntilUnixMs())
		switch {
		case a.Request == "leader" && name == "" && linkToBefore(found) == "": // such as a scheduled snapshot
		case untilUnixMs < since.UnixMilli():
			earlier[name] = earlier[name] || linkToBefore(found) != ""
		default:
			if senders[name] == nil {
				senders[name] = &sender{row: row{Audit: a}, Kinds: map[string]uint64{}, HasEarlier: earlier[name]}
			}
			senders[name].add(found, a, untilUnixMs)
		}
	}
	return slices.SortedFunc(maps.Values(senders), func(a, b *sender) int {
		return cmp.Or(cmp.Compare(b.Total, a.Total), cmp.Compare(a.Version, b.Version))
	}), nil
}

func nameSender(a report.Audit) string {
	switch {
	case a.ForAnonymous:
		return "anonymous"
	case a.ForLocalKey != "": // A gateway may give it the id of a key of the cluster.
		return "local " + a.ForLocalKey
	case a.Actor != nil && a.SenderKey() == "":
		return a.Actor.Owner + " " + a.Actor.Name + " " + a.Actor.Subject
	}
	return cmp.Or(a.SenderKey(), a.Rule, a.ByCertificate, a.From)
}

// nameForUndo returns the sender as an undo names it, or "". It prefers ids, because a key can have any name.
func (s *sender) nameForUndo() string {
	switch {
	case s.ForAnonymous:
		return "id/anonymous"
	case s.ForLocalKey != "":
		return "id/local-key/" + s.ForLocalKey
	case s.SenderKey() != "":
		return "id/" + s.SenderKey()
	case s.Actor != nil:
		return s.Actor.Name
	case s.Rule != "":
		return "id/lifecycle"
	case s.ByCertificate != "":
		return "id/certificate/" + s.ByCertificate[strings.LastIndexByte(s.ByCertificate, ' ')+1:] // its id, or else its role
	}
	return ""
}

func (s *sender) offerUndo() {
	who := s.nameForUndo()
	if who == "" || s.First == nil {
		return
	}
	for _, b := range []*burst{s.First, s.Largest} {
		b.Undo = web.BucketURL(s.Bucket, "/undo", "who", who, "at", b.Began.Format(time.RFC3339))
	}
}

func (s *sender) add(found *pb.AuditRow, a report.Audit, untilUnixMs int64) {
	count := uint64(max(1, len(a.Objects))) + found.GetOmitted().GetCount()
	s.Kinds[a.Kind] += count
	s.Total += count
	s.LastUnixMs = max(s.LastUnixMs, untilUnixMs)
	before := linkToBefore(found)
	if before == "" {
		return
	}
	if s.last == nil || a.AtUnixMs-s.last.untilUnixMs > burstPause.Milliseconds() {
		a.Omitted = nil // The page counts those objects by itself.
		began := time.UnixMilli(a.AtUnixMs).UTC()
		review := web.BucketURL(a.Bucket, "/changes/restore", "version", a.Version, "time", began.Format(time.RFC3339))
		s.last = &burst{Began: began, About: a.About(time.UTC), Before: before, Review: review}
	}
	s.last.Objects += count
	s.last.untilUnixMs = max(s.last.untilUnixMs, untilUnixMs)
	s.First = cmp.Or(s.First, s.last)
	if s.Largest == nil || s.last.Objects > s.Largest.Objects {
		s.Largest = s.last
	}
}

// leadToRestore opens the restore of a bucket to a row's time. If the bucket lacks that time, it takes the last snapshot
// before the row. If there is none, the restore's page says what is missing.
func leadToRestore(r *web.Request) error {
	bucket, at := r.PathValue("bucket"), r.FormValue("time")
	version, versionErr := protocol.ParseVersion(r.FormValue("version"))
	date, dateErr := text.ParseTime(at, time.UTC)
	if err := errors.Join(versionErr, dateErr); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "the link is not valid; open the bucket's tab Changes again: %w", err)
	}
	if _, err := r.Client.VersionAt(r.Context(), bucket, date); errors.Is(err, client.ErrBeyondHorizon) {
		past, err := r.Client.Past(r.Context(), bucket)
		if err != nil {
			return err
		}
		for _, s := range past.Snapshots {
			if s.At.Less(version) {
				at = s.Name
			}
		}
	}
	http.Redirect(r.W, r.Request, web.BucketURL(bucket, "/restore", "at", at), http.StatusSeeOther)
	return nil
}
