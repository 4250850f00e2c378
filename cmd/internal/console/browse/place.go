package browse

import (
	"errors"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// place is the bucket of a request, in its current state or at an earlier point in time.
type place struct {
	Bucket string
	// Settings are zero if the key may not read them, for example if it is limited to a prefix.
	Settings client.Bucket
	// At is the point in time as written in URLs, and empty for the current state.
	At       string
	Snapshot string
	Moment   client.Moment
	// LaterStart is set if the Moment of an undo is later than the time that was asked for.
	LaterStart string
	// Moving is nil unless a part of the current objects is still in MinIO's folders.
	Moving moving.Bucket
}

func param(r *web.Request, name string) string { return r.URL.Query().Get(name) }

// versionParam returns zero for a parameter that is missing.
func versionParam(r *web.Request, name string) (client.Version, error) {
	if param(r, name) == "" {
		return client.Version{}, nil
	}
	return protocol.ParseVersion(param(r, name))
}

func isRefusal(err error) bool { return errors.Is(err, client.ErrUnauthorized) }

// listOwnFolders returns the prefixes of a bucket that the signed-in key may access by its grants and policies. Errors
// are ignored, because the pages work without this list.
func listOwnFolders(r *web.Request, bucket string) []string {
	if r.Who.Operator {
		return nil
	}
	own, _ := r.Admin.Ticket(r.Context(), &pb.KeyTicketRequest{FoldersIn: bucket})
	return own.GetFolders()
}

// openBucket returns the current state of the bucket in the path.
func openBucket(r *web.Request) (p place, err error) {
	p.Bucket = r.PathValue("bucket")
	if p.Settings, err = r.Client.Bucket(r.Context(), p.Bucket); isRefusal(err) {
		return p, nil
	}
	return p, err
}

func noSuchBucket(name string) error {
	return protocol.Errorf(protocol.NoSuchBucket, "there is no bucket %s; the page Buckets lists those that you may see", name)
}

// openPlace reads the bucket from the path, and the point in time from the parameter at.
func openPlace(r *web.Request) (p place, err error) {
	if p, err = openBucket(r); err != nil {
		return p, err
	}
	if p.At = param(r, "at"); p.At == "" {
		return p, nil
	}
	m, err := query.ParseMoment(p.At, time.Now())
	if err != nil {
		return p, err
	}
	// Pages warn of a time that may be incomplete, and a restore to it needs a confirmation.
	p.Snapshot, m.AcceptsIncomplete = m.Snapshot, true
	if p.Moment, err = m.Resolve(r.Context(), r.Client, p.Bucket); !m.Date.IsZero() {
		p.At = p.Moment.Time.UTC().Format(time.RFC3339) // "2h ago" would move on with every click
	}
	return p, err
}

// ImportedNote returns what the user must know about a time that is read from imported versions, or "".
func (p place) ImportedNote() string {
	if p.Moment.Imported {
		return query.ImportedNote
	}
	return ""
}

// IsFrozen reports whether this view of the bucket is read-only.
func (p place) IsFrozen() bool {
	return p.At != "" || p.Settings.Shows.Snapshot != "" || p.Moving != nil
}

// IsVersioned reports that the bucket is known to keep versions.
func (p place) IsVersioned() bool { return p.Settings.Versioning != client.VersioningOff }

// URL returns the address of a page of the bucket at the same point in time.
func (p place) URL(suffix string, query ...string) string {
	return web.BucketURL(p.Bucket, suffix, append(query, "at", p.At)...)
}

// ContentURL returns the address of an object's bytes.
func (p place) ContentURL(name, versionID string) string {
	return web.BucketURL(p.Bucket, "/content", "name", name, "version", versionID, "at", versionText(p.Moment.Version))
}

// Fate says what becomes of an object that is deleted or replaced.
func (p place) Fate() string {
	switch b := p.Settings; {
	case b.Name == "":
		return "Unless the bucket has versioning or a trash, you cannot undo this."
	case b.Versioning == client.VersioningEnabled:
		return "The bucket keeps old versions, so you can undo this."
	case b.TrashKeep > 0:
		return "You can undo this from the trash for " + text.Duration(b.TrashKeep) + "."
	case b.Versioning == client.VersioningSuspended:
		return "Versioning is suspended, so you cannot undo this for objects that were stored since."
	}
	return "The bucket has no trash and keeps no versions, so you cannot undo this."
}

// Path returns links to the bucket and to each folder of a prefix.
func (p place) Path(prefix string) []web.Link { return p.PathTo("", prefix) }

// PathTo is Path for another page of the bucket, such as "/sizes".
func (p place) PathTo(suffix, prefix string) []web.Link {
	links, end := []web.Link{{Text: p.Bucket, URL: p.URL(suffix)}}, 0
	for part := range strings.SplitAfterSeq(prefix, "/") {
		if end += len(part); part != "" {
			links = append(links, web.Link{Text: strings.TrimSuffix(part, "/"), URL: p.URL(suffix, "prefix", prefix[:end])})
		}
	}
	return links
}

func (p place) render(r *web.Request, file, tab string, view any) error {
	page := r.BucketPage(p.Bucket, tab)
	page.Data = view
	return r.Render(file, page)
}

// folderOf returns the folder that contains an object or a folder, with its slash.
func folderOf(name string) string {
	return name[:strings.LastIndexByte(strings.TrimSuffix(name, "/"), '/')+1]
}

func baseOf(name string) string { return name[len(folderOf(name)):] }

// toastName is a name for a toast, which has little space.
func toastName(name string) string { return protocol.Quote(baseOf(name)) }
