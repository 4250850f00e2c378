package browse

import (
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report/foldersize"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
)

type sizeScans struct {
	pausedScans[foldersize.Config, foldersize.Scan]
}

// advance runs one step of a scan. Loading the page begins a new scan, and reads only one page of the listing.
func (s *sizeScans) advance(r *web.Request, cfg foldersize.Config) (found foldersize.Result, isDone bool, err error) {
	scan := s.take(r.SignInContext(), cfg)
	if scan == nil || !r.IsRefresh() {
		scan = foldersize.New(cfg)
	}
	end := time.Now().Add(scanStepTime)
	isDone, err = scan.Run(r.Context(), r.Client, func(client.Amount) bool { return r.IsRefresh() && time.Now().Before(end) })
	found = scan.Result()
	// After an outage, the next update resumes the scan.
	if !isDone && !isRefusal(err) && found.Total.Objects > 0 {
		s.pause(r.SignInContext(), cfg, scan)
	}
	return found, isDone, err
}

type sizesView struct {
	place
	foldersize.Result
	Prefix    string
	IsRunning bool
	// Usage is zero for a folder, and if the key may not read it.
	Usage client.Usage
	// Refusal says why the key may not list the folder.
	Refusal    string
	OwnFolders []string
}

// Relative returns the name of a folder below that of the page.
func (v sizesView) Relative(f foldersize.Folder) string {
	return strings.TrimPrefix(f.Prefix, v.Prefix)
}

// OtherBytes returns what the bucket has beside its current objects.
func (v sizesView) OtherBytes() int64 { return v.Usage.Total.Bytes - v.Usage.Current.Bytes }

// Command returns the command that shows the same.
func (v sizesView) Command() string {
	return advice.Join(advice.WithName(v.Bucket+"/"+v.Prefix, "ashlar", "du", "--depth", "1")...)
}

func (s *sizeScans) show(r *web.Request) error {
	p, err := openBucket(r)
	if err != nil {
		return err
	}
	v := sizesView{place: p, Prefix: param(r, "prefix")}
	found, isDone, err := s.advance(r, foldersize.Config{Bucket: p.Bucket, Prefix: v.Prefix, Depth: 1, MaxFolders: web.PageRows})
	switch {
	case isRefusal(err):
		v.Refusal, v.OwnFolders = protocol.AsError(err).Detail, listOwnFolders(r, p.Bucket)
		return p.render(r, "sizes.html", "sizes", v)
	case err != nil:
		return err
	case found.Total.Objects == 0 && p.Settings.State == client.BucketAbsent:
		return noSuchBucket(p.Bucket)
	}
	v.Result, v.IsRunning = found, !isDone
	if v.Prefix == "" {
		v.Usage, _ = r.Client.Usage(r.Context(), p.Bucket) // It serves only the progress bar and a note.
	}
	return p.render(r, "sizes.html", "sizes", v)
}
