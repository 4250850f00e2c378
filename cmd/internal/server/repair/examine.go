package repair

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/health/verdict"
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
	markers, err := rp.planMarkers(folders)
	if err != nil || len(markers) > 0 {
		// Without their markers, the disks cannot be opened.
		x := &examined{repairs: markers}
		return x.describe(), cmp.Or(err, ctx.Err())
	}
	err = rp.openStopped()
	if err != nil {
		return Examination{}, err
	}
	x := rp.examine(false)
	return x.describe(), cmp.Or(x.obstacle, ctx.Err())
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
		return x // there is no metadata yet, or the next start decides which of two folders has it
	}
	results := make([]examined, len(used))
	var reading sync.WaitGroup
	for i, d := range used {
		reading.Go(func() { results[i] = rp.examineDisk(d, r.Cluster, readAll) })
	}
	reading.Wait()
	for _, one := range results {
		x.metas = append(x.metas, one.metas...)
		x.repairs = append(x.repairs, one.repairs...)
		x.obstacle = cmp.Or(x.obstacle, one.obstacle)
		// No rebuild can pass an absurd generation.
		if one.seen.Generation <= protocol.MaxMetGeneration {
			x.seen = x.seen.Max(one.seen)
		}
	}
	x.missing = rp.disks.Missing()
	for _, e := range disks.ListMetadataDisks(x.missing, nil) {
		if slices.ContainsFunc(rp.disks.Named(), func(f disks.Folder) bool { return f.IsEmptyDiskFor(e) }) {
			x.replaced = append(x.replaced, e)
		}
	}
	x.facts = x.collectFacts(r)
	return x
}

// examineDisk reads the small files of a disk first, because they tell whether its whole table must be read.
func (rp *repairer) examineDisk(d *disks.Disk, cluster protocol.ID, readAll bool) examined {
	e := rp.disks.Entry(d)
	var isSuspect bool
	small, err := awaitExamined(d, disks.SurveyTimeout, logTimeout, func() (x examined) {
		if e.Node != 0 {
			x.seen, x.repairs, _ = rp.examineBlocks(d, cluster) // the blockserver reports what cannot be repaired
		}
		x.repairs = append(x.repairs, rp.examineCertificates(d)...)
		isSuspect = mayHideDamage(d)
		return x
	})
	if err != nil {
		return examined{obstacle: disks.NewHungError(d.Path)}
	}
	readAll = readAll || isSuspect
	limit := logTimeout
	if readAll {
		rp.log.Info("a disk is checked in full, because it is a copy or had damaged metadata; that can take long", "folder", d.Path)
		limit = wholeTableTimeout
	}
	whole, err := awaitExamined(d, disks.SurveyTimeout, limit, func() examined {
		x := small
		if d.HasMetaFolder() || e.Meta.ID != "" {
			c, err := rp.disks.MetaFolderOf(d).Examine(cluster, readAll)
			c.ID = cmp.Or(c.ID, e.Meta.ID)
			x.metas = []examinedMeta{{disk: d, Condition: c}}
			x.obstacle = err
		}
		return x
	})
	if err != nil {
		return examined{obstacle: disks.NewHungError(d.Path)}
	}
	return whole
}

// mayHideDamage reports whether the table on d may open although it is damaged. Call it after examineBlocks.
func mayHideDamage(d *disks.Disk) bool {
	// A metadata disk has no blockserver whose files would show that the server had stopped before the copy.
	mayBeLiveCopy := d.MetadataOnly && d.IsCopy()
	return d.IsLiveCopy.Load() || mayBeLiveCopy || disks.Exists(damageNoteOf(d))
}

func damageNoteOf(d *disks.Disk) string {
	return filepath.Join(d.File(disks.MetaFolder), disks.DamageNote)
}

// awaitExamined waits up to limit for read, as long as the disk responds to each probe within timeout. A slow disk must
// not count as hung: the server would start without its checks, on files that read has locked.
func awaitExamined(d *disks.Disk, timeout, limit time.Duration, read func() examined) (examined, error) {
	done := make(chan examined, 1)
	go func() { done <- read() }()
	began := time.Now()
	for time.Since(began) < limit {
		select {
		case x := <-done:
			return x, nil
		case <-time.After(timeout / probesPerTimeout):
		}
		err := d.Writes.Do(timeout, d.Touch)
		hasEnded := len(done) > 0
		if disks.IsHung(err) && !hasEnded {
			break
		}
	}
	return examined{}, hung.ErrNoResponse
}

// isBehindWitness reports whether this machine has seen a later entry than the one given.
func (rp *repairer) isBehindWitness(v protocol.Version, index uint64) bool {
	return rp.witness.IsAheadOf(readonly.Position{Generation: v.Generation, Index: index})
}

func (x *examined) describe() Examination {
	needsRebuild := x.needsRebuild()
	var faults []string
	for _, r := range x.repairs {
		faults = append(faults, r.String())
	}
	for _, c := range x.metas {
		switch {
		case c.Damage != nil:
			// A folder that is gone is no fault as long as the others can replace it.
			if needsRebuild || c.disk.HasMetaFolder() {
				faults = append(faults, protocol.AsError(c.Damage).Detail)
			}
		case needsRebuild && x.facts.IsOutdated(c.Version):
			faults = append(faults, fmt.Sprintf("the metadata in %s ends at version %s, and the blocks have seen %s: it was rolled back, or copied before them",
				c.disk.File(disks.MetaFolder), c.Version, x.seen))
		}
	}
	if needsRebuild && len(faults) == 0 {
		faults = []string{"the metadata needs metaservers whose folders are on none of these disks"}
	}
	return Examination{Faults: faults, NeedsRebuild: needsRebuild || len(x.repairs) > 0}
}
