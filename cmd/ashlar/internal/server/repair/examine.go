package repair

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/verdict"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/internal/readonly"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// logTimeout bounds the examination of a metaserver on a disk that responds, and wholeTableTimeout does so if its
	// whole table is read.
	logTimeout, wholeTableTimeout = 10 * time.Minute, 12 * time.Hour
	// probesPerTimeout is how often a disk is probed within the time that it has for a response.
	probesPerTimeout = 5
)

// Examination says whether the folders of a machine need `ashlar rebuild`.
type Examination struct {
	// Faults describes each damaged or outdated part. Without NeedsRebuild, the other metaservers replace it.
	Faults       []string
	NeedsRebuild bool
}

// Examine reads the folders, and changes nothing. It fails while a server uses them.
func Examine(ctx context.Context, s Stopped) (Examination, error) {
	rp := newRepairer(s.newSet(true))
	defer rp.disks.Close()
	folders, err := rp.disks.InspectNamed()
	if err != nil {
		return Examination{}, err
	}
	x := &examined{}
	if x.repairs, err = rp.planMarkers(folders); err == nil && len(x.repairs) == 0 {
		if err = rp.openStopped(); err == nil {
			x = rp.examine(false)
			err = x.obstacle
		}
	}
	return x.describe(), cmp.Or(err, ctx.Err())
}

// examinedMeta is the metaserver that a disk has, or should have.
type examinedMeta struct {
	disk *disks.Disk
	metaserver.Condition
}

// examined is the condition of a machine's disks.
type examined struct {
	metas   []examinedMeta
	repairs []fileRepair
	// seen is the highest version that a blockserver has seen.
	seen    protocol.Version
	missing []disks.Entry
	// replaced are the missing metadata disks in whose place an empty one is mounted.
	replaced []disks.Entry
	// others are the admin addresses of other machines' metaservers.
	others []string
	// obstacle is why a metaserver's folder could not be judged.
	obstacle error
	// facts has all this as package verdict needs it.
	facts verdict.Facts
}

func (x *examined) isRecovering() bool {
	return slices.ContainsFunc(x.metas, func(c examinedMeta) bool { return c.IsRecovering })
}

// examine reads all disks in parallel. It reads a whole table only with readAll, after damage, or on a copy.
func (rp *repairer) examine(readAll bool) *examined {
	r, used := rp.disks.Record(), rp.disks.All()
	x := &examined{others: rp.otherAdminAddresses()}
	if r.Cluster.IsZero() || r.Move != (disks.Move{}) {
		return x
	}
	results := make([]examined, len(used))
	var reading sync.WaitGroup
	for i, d := range used {
		reading.Go(func() { results[i] = rp.examineDisk(d, r.Cluster, readAll) })
	}
	reading.Wait()
	for _, one := range results {
		x.metas, x.repairs, x.obstacle = append(x.metas, one.metas...), append(x.repairs, one.repairs...), cmp.Or(x.obstacle, one.obstacle)
		// No rebuild can pass an absurd generation.
		if one.seen.Generation <= protocol.MaxMetGeneration {
			x.seen = x.seen.Max(one.seen)
		}
	}
	x.missing = slices.DeleteFunc(slices.Clone(r.Disks), func(e disks.Entry) bool {
		return slices.ContainsFunc(used, func(d *disks.Disk) bool { return d.ID == e.ID })
	})
	x.replaced = slices.DeleteFunc(disks.ListMetadataDisks(x.missing, nil), func(e disks.Entry) bool {
		return !slices.ContainsFunc(rp.disks.Named(), func(f disks.Folder) bool {
			return f.Path == e.Path && f.Marker == nil && f.Err == nil && f.Foreign == "" && f.Unmounted == "" && !f.IsUnmounted(&e)
		})
	})
	x.facts = x.collectFacts(r)
	return x
}

func (rp *repairer) examineDisk(d *disks.Disk, cluster protocol.ID, readAll bool) examined {
	e, limit := rp.disks.Entry(d), logTimeout
	var isSuspect bool
	blocks, err := awaitExamined(d, disks.SurveyTimeout, limit, func() (x examined) {
		if e.Node != 0 {
			x.seen, x.repairs, _ = rp.examineBlocks(d, cluster) // the blockserver reports what cannot be repaired
		}
		x.repairs = append(x.repairs, rp.examineCertificates(d)...)
		isSuspect = d.IsLiveCopy.Load() || d.MetadataOnly && d.IsCopy() || disks.Exists(filepath.Join(d.File(disks.MetaFolder), disks.DamageNote))
		return x
	})
	if err != nil {
		return examined{obstacle: disks.NewHungError(d.Path)}
	}
	if readAll || isSuspect {
		rp.log.Info("a disk is checked in full, because it is a copy or had damaged metadata; that can take long", "folder", d.Path)
		readAll, limit = true, wholeTableTimeout
	}
	x, err := awaitExamined(d, disks.SurveyTimeout, limit, func() examined {
		x := blocks
		if d.HasMetaFolder() || e.Meta.ID != "" {
			c, err := rp.disks.MetaFolderOf(d).Examine(cluster, readAll)
			c.ID = cmp.Or(c.ID, e.Meta.ID)
			x.metas, x.obstacle = []examinedMeta{{d, c}}, err
		}
		return x
	})
	if err != nil {
		return examined{obstacle: disks.NewHungError(d.Path)}
	}
	return x
}

// awaitExamined waits up to limit for read, as long as the disk responds to each probe within timeout. A slow disk must
// not count as hung: the server would start without its checks, on files that read has locked.
func awaitExamined(d *disks.Disk, timeout, limit time.Duration, read func() examined) (examined, error) {
	done := make(chan examined, 1)
	go func() { done <- read() }()
	for began, responds := time.Now(), true; responds && time.Since(began) < limit; {
		select {
		case x := <-done:
			return x, nil
		case <-time.After(timeout / probesPerTimeout):
		}
		responds = !disks.IsHung(d.Writes.Do(timeout, d.Touch)) || len(done) > 0
	}
	return examined{}, hung.ErrNoResponse
}

// isBehindWitness reports whether this machine has seen a later entry than the one given.
func (rp *repairer) isBehindWitness(v protocol.Version, index uint64) bool {
	return rp.witness.IsAheadOf(readonly.Position{Generation: v.Generation, Index: index})
}

func (x *examined) describe() Examination {
	e := Examination{NeedsRebuild: x.needsRebuild() || len(x.repairs) > 0}
	for _, r := range x.repairs {
		e.Faults = append(e.Faults, r.String())
	}
	for _, c := range x.metas {
		switch {
		case c.Damage != nil && (x.needsRebuild() || c.disk.HasMetaFolder()):
			e.Faults = append(e.Faults, protocol.AsError(c.Damage).Detail)
		case x.facts.IsOutdated(c.Version) && x.needsRebuild():
			e.Faults = append(e.Faults, fmt.Sprintf("the metadata in %s ends at version %s, and the blocks have seen %s: it was rolled back, or copied before them",
				c.disk.File(disks.MetaFolder), c.Version, x.seen))
		}
	}
	if x.needsRebuild() && len(e.Faults) == 0 {
		e.Faults = []string{"the metadata needs metaservers whose folders are on none of these disks"}
	}
	return e
}
