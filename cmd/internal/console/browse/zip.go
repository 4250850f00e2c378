package browse

import (
	"archive/zip"
	"compress/flate"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxZips limits the console's concurrent zip downloads, and maxOwnZips those of one user or key.
	maxZips, maxOwnZips = 8, 3
	// abortPadding is more than the 64 KiB at the end of a file in which programs look for a zip file's central directory.
	abortPadding = 128 << 10
	// renamedList is the file in a zip file that lists the objects whose names were changed.
	renamedList = "ashlar-renamed.txt"
)

// zips tracks one console's running zip downloads.
type zips struct {
	mu sync.Mutex
	// principals has the user or key of each download.
	principals []string
}

func (all *zips) begin(principal string) (end func(), err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	own := len(slices.DeleteFunc(slices.Clone(all.principals), func(id string) bool { return id != principal }))
	if own >= maxOwnZips || len(all.principals) >= maxZips {
		return nil, protocol.Errorf(protocol.Busy,
			"too many zip downloads are running: %d of yours, and %d in all; try again when one has finished", own, len(all.principals))
	}
	all.principals = append(all.principals, principal)
	return func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		i := slices.Index(all.principals, principal)
		all.principals = slices.Delete(all.principals, i, i+1)
	}, nil
}

// send streams the selected objects and folders as a zip file. The method is POST, because a selection may not fit into a URL.
func (all *zips) send(r *web.Request) error {
	if err := r.ReadForm(); err != nil {
		return err
	}
	end, err := all.begin(r.Principal())
	if err != nil {
		return err
	}
	defer end()
	plan, err := planZip(r)
	if err != nil {
		return err
	}
	r.Sandbox()
	r.W.Header().Set("Content-Type", "application/zip")
	r.W.Header().Set("Content-Disposition", formatAttachment(plan.filename))
	if err = plan.write(r); err != nil && r.IsResponding() {
		if r.Context().Err() == nil {
			r.Alert(fmt.Sprintf("the download of %s has failed: %s", protocol.Quote(plan.filename), protocol.AsError(err).Detail))
		}
		// A proxy may hide that the response is aborted. If the last object was itself a zip file, programs would then
		// take its central directory for that of the download.
		r.Pad(abortPadding)
	}
	return err
}

// newZipWriter uses the deflate format without compression. That costs little CPU, and programs that unpack a stream can
// find the end of each entry, which they cannot with the method Store.
func newZipWriter(w io.Writer) *zip.Writer {
	archive := zip.NewWriter(w)
	deflater, err := flate.NewWriter(nil, flate.NoCompression)
	archive.RegisterCompressor(zip.Deflate, func(entry io.Writer) (io.WriteCloser, error) {
		deflater.Reset(entry)
		return deflater, err
	})
	return archive
}

func createEntry(archive *zip.Writer, path string, modified time.Time) (io.Writer, error) {
	header := &zip.FileHeader{Name: path, Method: zip.Deflate, Modified: modified.UTC()}
	// Without a Unix mode, some programs read the name in a DOS code page.
	if header.SetMode(0o644); strings.HasSuffix(path, "/") {
		header.SetMode(fs.ModeDir | 0o755)
	}
	return archive.CreateHeader(header)
}

// write ends the zip file with its central directory only if every object was read whole.
func (p *zipPlan) write(r *web.Request) error {
	archive := newZipWriter(r.W)
	for _, e := range p.entries {
		if err := p.writeEntry(r, archive, e); err != nil {
			return explainUnreadable(err, e.name)
		}
	}
	if err := p.writeRenamed(archive); err != nil {
		return err
	}
	return archive.Close()
}

func (p *zipPlan) writeEntry(r *web.Request, archive *zip.Writer, e zipEntry) error {
	if e.isFolder() {
		_, err := createEntry(archive, e.path, time.Now())
		return err
	}
	if err := r.AwaitRateLimit(); err != nil {
		return err
	}
	content, err := r.Client.Get(r.Context(), p.Bucket, e.name, client.At(p.Moment.Version))
	if err != nil {
		return err
	}
	defer content.Close()
	w, err := createEntry(archive, e.path, content.Object().Modified)
	if err == nil {
		_, err = io.Copy(w, content)
	}
	return err
}

func (p *zipPlan) writeRenamed(archive *zip.Writer) error {
	isRenamed := func(e zipEntry) bool { return e.path != e.name[len(p.base):] }
	if !slices.ContainsFunc(p.entries, isRenamed) {
		return nil
	}
	w, err := createEntry(archive, p.paths.assign(renamedList, false), time.Now())
	for _, e := range p.entries {
		if err == nil && isRenamed(e) {
			_, err = fmt.Fprintf(w, "%q is the object %q\n", e.path, e.name)
		}
	}
	return err
}
