package meta

import (
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// uploadsFrom counts the running uploads that began at the same metadata version.
type uploadsFrom struct {
	version protocol.Version
	running int
}

// UploadVersion returns the metadata version with which to stamp a new block. It may be slightly stale
// (Config.VersionAge): blockservers check each version that is new to them with a metaserver, so using the latest would
// cost a check for almost every small object. If the block was marked for garbage collection after this version, the
// commit is refused, and the block must be stored again at HighestSeen.
func (g *Group) UploadVersion() protocol.Version {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.uploadVersion()
}

// uploadVersion is UploadVersion for callers that hold mu.
func (g *Group) uploadVersion() protocol.Version {
	if now := time.Now(); now.Sub(g.freshAt) >= g.cfg.VersionAge {
		g.fresh, g.freshAt = g.seen, now
	}
	return g.fresh
}

// BeginUpload registers a running upload until end is called. Its blocks are stamped with the current UploadVersion or
// a later one. Every mutation reports the lowest such version as its client session's low-water mark
// (docs/internals/reclamation.md, Lag of W). The metaservers keep the records of blocks marked for garbage collection
// after that version, so that the upload's commit need not be repeated. Too low a mark only keeps these records longer
// than necessary.
func (g *Group) BeginUpload() (end func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	at, version := g.uploads.Back(), g.uploadVersion()
	if at == nil || at.Value.(*uploadsFrom).version != version {
		at = g.uploads.PushBack(&uploadsFrom{version: version})
	}
	from := at.Value.(*uploadsFrom)
	from.running++
	g.uploading++
	g.begun++
	return func() {
		g.mu.Lock()
		if from.running--; from.running == 0 {
			g.uploads.Remove(at)
		}
		g.uploading--
		g.mu.Unlock()
		g.closeIdleSoon()
	}
}

// lowWater returns the lowest metadata version with which a running upload may stamp blocks, and the number of running
// uploads. An upload still runs while its commit waits, which can take a minute on a full disk.
func (g *Group) lowWater() (low protocol.Version, uploading int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	low = g.seen
	if oldest := g.uploads.Front(); oldest != nil {
		low = oldest.Value.(*uploadsFrom).version
	}
	return low, g.uploading
}
