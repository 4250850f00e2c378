package browse

import (
	"cmp"
	"context"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxZipEntries limits the files and folders of a zip file, and maxZipNames the bytes of their names. They bound the
	// memory of a download, because the central directory is kept until the end.
	maxZipEntries, maxZipNames = 50_000, 8 << 20
	// zipPlanTimeout limits the work before the first byte of a zip file.
	zipPlanTimeout = 45 * time.Second
	// zipCheckers limits the concurrent lookups of one download.
	zipCheckers = 4
)

// zipPlan lists the entries of a zip file. It is made before the response begins, while an error can still be shown as a page.
type zipPlan struct {
	place
	filename string
	// base is the folder that the paths are relative to.
	base      string
	entries   []zipEntry
	paths     zipPaths
	nameBytes int
}

// zipEntry has the name of an object, and its path in the zip file.
type zipEntry struct{ name, path string }

func (e zipEntry) isFolder() bool { return strings.HasSuffix(e.path, "/") }

func planZip(r *web.Request) (*zipPlan, error) {
	s, err := readSelection(r)
	if err != nil {
		return nil, err
	}
	if fork := s.UnfinishedFork(); fork != "" && s.HasFolders {
		return nil, protocol.Errorf(protocol.PreconditionFailed,
			"the zip file could lack objects, because the bucket is %s; select single objects, or download from the source bucket", fork)
	}
	folder := s.Prefix[:strings.LastIndexByte(s.Prefix, '/')+1]
	p := &zipPlan{place: s.place, base: folder, paths: newZipPaths()}
	if len(s.Items) == 1 && s.HasFolders {
		folder, p.base = s.Items[0].Name, folderOf(s.Items[0].Name)
	}
	p.filename = cmp.Or(strings.TrimSuffix(baseOf(folder), "/"), p.Bucket) + ".zip"
	ctx, cancel := context.WithTimeout(r.Context(), r.Stretch(zipPlanTimeout))
	defer cancel()
	for _, it := range s.Items {
		if err := p.addItem(ctx, r, it); err != nil {
			return nil, err
		}
	}
	return p, p.checkReadable(ctx, r, time.Now().Add(r.Timeout()))
}

func (p *zipPlan) addItem(ctx context.Context, r *web.Request, it item) error {
	if !strings.HasPrefix(it.Name, p.base) {
		return protocol.Errorf(protocol.InvalidArgument, "%s is not in the folder %s; load the page again",
			protocol.Quote(it.Name), protocol.Quote(p.base))
	}
	if !it.IsFolder {
		o, err := r.Client.Stat(ctx, p.Bucket, it.Name, client.At(p.Moment.Version))
		if err != nil {
			return explainUnreadable(err, it.Name)
		}
		return p.add(o)
	}
	isEmpty := true
	for e, err := range r.Client.List(ctx, p.Bucket, client.WithPrefix(it.Name), client.At(p.Moment.Version)) {
		if err == nil {
			err = p.add(e.Object)
		}
		if err != nil {
			return err
		}
		isEmpty = false
	}
	if isEmpty {
		return protocol.Errorf(protocol.NotFound, "%s has no objects to download; load the page again", protocol.Quote(p.Bucket+"/"+it.Name))
	}
	return nil
}

func (p *zipPlan) add(o client.Object) error {
	if o.IsEncrypted() {
		return protocol.Errorf(protocol.InvalidArgument,
			"%s is encrypted with a customer-provided key (SSE-C), which the console does not have; download a selection without it",
			protocol.Quote(o.Name))
	}
	isMarker := o.Size == 0 && strings.HasSuffix(o.Name, "/")
	if isMarker && o.Name == p.base {
		return nil
	}
	e := zipEntry{o.Name, p.paths.assign(o.Name[len(p.base):], isMarker)}
	p.entries, p.nameBytes = append(p.entries, e), p.nameBytes+max(len(e.name), len(e.path))
	if max(len(p.entries), p.paths.count()) > maxZipEntries || p.nameBytes > maxZipNames {
		return protocol.Errorf(protocol.TooLarge,
			"a zip file can have at most %d files and folders, with %d MiB of names; select less, or use `ashlar cp -r`",
			maxZipEntries, maxZipNames>>20)
	}
	return nil
}

// checkReadable looks objects up until end, so that a refusal is usually reported before the download begins. Each read is
// authorized again.
func (p *zipPlan) checkReadable(ctx context.Context, r *web.Request, end time.Time) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(zipCheckers)
	for _, e := range p.entries {
		if ctx.Err() != nil || time.Now().After(end) {
			break
		}
		if !e.isFolder() {
			group.Go(func() error {
				_, err := r.Client.Stat(ctx, p.Bucket, e.name, client.At(p.Moment.Version))
				return explainUnreadable(err, e.name)
			})
		}
	}
	return group.Wait()
}

func explainUnreadable(err error, name string) error {
	if err == nil {
		return nil
	}
	e := *protocol.AsError(err)
	e.Detail, e.Err = protocol.Quote(name)+" cannot be read, so the zip file would be incomplete: "+cmp.Or(e.Detail, e.Kind.String()), err
	return &e
}
