package role

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// A server without any of its disks finds only empty folders. With a join token it would begin anew there, on the system
// disk. So the record says where each folder was mounted, and the server waits for those mounts.

// mountsEvery is the pause between two looks for a disk that is not mounted.
const mountsEvery = time.Second

// ServeOnDisks calls serve once a disk of the server is mounted, and again if it ends because they were unmounted. With
// usesEmptyFolders, it calls serve once, without waiting: the operator has confirmed only the folders of this moment.
func (p *Process) ServeOnDisks(ctx context.Context, usesEmptyFolders bool, serve func() error) error {
	if usesEmptyFolders {
		return serve()
	}
	for p.awaitMounts(ctx) {
		err := serve()
		if err == nil || ctx.Err() != nil || p.findAbsentMount() == "" {
			return err
		}
		p.cfg.Logger.Error("the server has stopped, because its disk is gone", "error", err)
	}
	return nil
}

// awaitMounts returns false if ctx is done first.
func (p *Process) awaitMounts(ctx context.Context) bool {
	for said := ""; ; {
		point := p.findAbsentMount()
		if point == "" {
			return true
		}
		if point != said {
			said = point
			p.cfg.Logger.Warn("waits for its disk, which is not mounted or does not respond; mount it or a new one, or start once with --format to use the folder as it is", "path", point)
		}
		if !sleep.For(ctx, mountsEvery) {
			return false
		}
	}
}

// folderMount is what a look at the mount of a folder shows.
type folderMount struct {
	place    mount.Place
	hasFiles bool
}

func (p *Process) lookAtMounts() []hung.Result[folderMount] {
	results := make([]hung.Result[folderMount], len(p.cfg.Folders))
	var looking sync.WaitGroup
	for i, dir := range p.cfg.Folders {
		looking.Go(func() {
			results[i].Value, results[i].Err = hung.Call(p.folders.Of(dir), disks.Timeout, func() (folderMount, error) {
				place, err := mount.PlaceOf(dir)
				return folderMount{place: place, hasFiles: monitor.HasFilesOf(p.cfg.Role, dir)}, err
			})
		})
	}
	looking.Wait()
	return results
}

// findAbsentMount returns the former mount point of a folder whose disk is not mounted, or a folder that does not
// respond, if no folder has the server's files. Otherwise it returns "".
func (p *Process) findAbsentMount() string {
	former, looks := p.snapshot().Mounts, p.lookAtMounts()
	if slices.ContainsFunc(looks, func(r hung.Result[folderMount]) bool { return r.Value.hasFiles }) {
		return ""
	}
	for i, dir := range p.cfg.Folders {
		if errors.Is(looks[i].Err, hung.ErrNoResponse) {
			return dir
		}
		if looks[i].Err == nil && looks[i].Value.place.Lacks(former[dir]) {
			return former[dir].Point
		}
	}
	return ""
}

// listMounts returns the mounts for the record. A missing disk keeps the one that it had.
func (p *Process) listMounts() map[string]mount.Place {
	former, mounts := p.snapshot().Mounts, map[string]mount.Place{}
	for i, look := range p.lookAtMounts() {
		dir := p.cfg.Folders[i]
		mounts[dir] = former[dir]
		if look.Err == nil && look.Value.hasFiles {
			mounts[dir] = look.Value.place
		}
	}
	return mounts
}
