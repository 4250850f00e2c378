package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/internal/readonly"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// logTimeout bounds the examination of a metaserver on a disk that responds, and wholeTableTimeout does so if its
	// whole table is read.
	logTimeout, wholeTableTimeout = 10 * time.Minute, 12 * time.Hour
	// probesPerTimeout is how often a disk is probed within the time that it has for a response.
	probesPerTimeout = 5
)

// Stopped names the folders of a machine whose server does not run.
type Stopped struct {
	// Folders are those of all disks, also of metadata disks. The paths in the machine record are not used, because those
	// of a copy lead to the original.
	Folders []string
	// Keys and Memory are as in Config.
	Keys   atrest.Keys
	Memory string
}

// Examination says whether the folders of a machine need `ashlar rebuild`.
type Examination struct {
	// Faults describes each damaged or outdated part. Without NeedsRebuild, the other metaservers replace it.
	Faults       []string
	NeedsRebuild bool
	// MayLose means that the files do not prove that a rebuild keeps every change.
	MayLose bool
}

// Examine reads the folders, and changes nothing. It fails while a server uses them.
func Examine(ctx context.Context, s Stopped) (Examination, error) {
	m := s.machine()
	m.survey.isBrief = true
	defer m.Close()
	folders, err := m.inspectNamed()
	if err != nil {
		return Examination{}, err
	}
	x := &examined{}
	if x.repairs, err = m.planMarkers(folders); err == nil && len(x.repairs) == 0 {
		if err = m.openStopped(); err == nil {
			x = m.examine(false)
			err = x.obstacle
		}
	}
	return x.describe(), cmp.Or(err, ctx.Err())
}

func (s Stopped) machine() *Machine {
	cfg := Config{Keys: s.Keys, Memory: s.Memory, Logger: slog.New(slog.DiscardHandler)}
	for _, f := range s.Folders {
		cfg.Disks = append(cfg.Disks, store.Dir{Path: f})
	}
	m := newMachine(cfg)
	m.survey = newSurvey(surveyTimeout)
	return m
}

// openStopped locks the disks as Open does, but adds none, and does not write the record.
func (m *Machine) openStopped() error {
	folders, locked, err := m.inspectAndLock()
	m.named = folders
	defer func() {
		for _, d := range locked {
			m.closeUnused(d)
		}
	}()
	if err != nil {
		return err
	}
	if len(locked) == 0 {
		return cmp.Or(folders[0].err, refuse("%s is not a disk of `ashlar server`; name the folders of its command line, and mount their disks", folders[0].path))
	}
	p, err := makePlan(folders, recall(m.cfg.Memory), false, nil)
	if err != nil {
		return err
	}
	if p.record == nil {
		return refuse("the folders have changed just now; try again")
	}
	m.record, m.formerHost = *p.record, p.record.Host
	m.openWitness()
	for _, f := range p.known {
		d := locked[f.path]
		if d.whyLocked != nil {
			return d.whyLocked
		}
		d.metadataOnly = find(m.record.Disks, d.id).MetadataOnly
		m.useDisk(d)
		_ = giveToOwner(d.path, d.file(lockFile)) // it may be new, unless the disk is read-only
	}
	m.sortDisks()
	return nil
}

// examinedMeta is the metaserver that a disk has, or should have.
type examinedMeta struct {
	disk *disk
	metaserver.Condition
}

// examined is the condition of a machine's disks.
type examined struct {
	metas   []examinedMeta
	repairs []repair
	// seen is the highest version that a blockserver has seen.
	seen    protocol.Version
	missing []entry
	// replaced are the missing metadata disks in whose place an empty one is mounted.
	replaced []entry
	// others are the admin addresses of other machines' metaservers. hasOtherMachines also counts blockservers.
	others           []string
	hasOtherMachines bool
	// obstacle is why a metaserver's folder could not be judged.
	obstacle error

	// lacksQuorum means that too many voters are damaged, and isRolledBack that the voters can elect an outdated leader.
	lacksQuorum, isRolledBack bool
	// newest has the newest log, if all committed entries are provably at or before its end.
	newest *examinedMeta
}

func (x *examined) needsRebuild() bool { return x.obstacle == nil && (x.lacksQuorum || x.isRolledBack) }

func (x *examined) isRecovering() bool {
	return slices.ContainsFunc(x.metas, func(c examinedMeta) bool { return c.IsRecovering })
}

func (x *examined) missesMetadata() bool {
	return slices.ContainsFunc(x.missing, func(e entry) bool { return e.Meta != metaEntry{} })
}

// examine reads all disks in parallel. It reads a whole table only with readAll, after damage, or on a copy.
func (m *Machine) examine(readAll bool) *examined {
	r, disks := m.snapshot(), m.disks.all()
	x := &examined{others: m.otherAdminAddresses()}
	if r.Cluster.IsZero() || r.Move != (move{}) {
		return x
	}
	results := make([]examined, len(disks))
	var reading sync.WaitGroup
	for i, d := range disks {
		reading.Go(func() { results[i] = m.examineDisk(d, r.Cluster, readAll) })
	}
	reading.Wait()
	for _, one := range results {
		x.metas, x.repairs, x.obstacle = append(x.metas, one.metas...), append(x.repairs, one.repairs...), cmp.Or(x.obstacle, one.obstacle)
		// No rebuild can pass an absurd generation.
		if one.seen.Generation <= protocol.MaxMetGeneration {
			x.seen = x.seen.Max(one.seen)
		}
	}
	x.missing = slices.DeleteFunc(slices.Clone(r.Disks), func(e entry) bool {
		return slices.ContainsFunc(disks, func(d *disk) bool { return d.id == e.ID })
	})
	x.replaced = slices.DeleteFunc(metadataDisks(x.missing, nil), func(e entry) bool {
		return !slices.ContainsFunc(m.named, func(f folder) bool {
			return f.path == e.Path && f.marker == nil && f.err == nil && f.foreign == "" && f.unmounted == "" && !f.isUnmounted(&e)
		})
	})
	x.judge(r)
	return x
}

func (m *Machine) examineDisk(d *disk, cluster protocol.ID, readAll bool) examined {
	e, limit := m.entry(d), logTimeout
	var isSuspect bool
	blocks, err := d.awaitExamined(surveyTimeout, limit, func() (x examined) {
		if e.Node != 0 {
			x.seen, x.repairs, _ = m.examineBlocks(d, cluster) // the blockserver reports what cannot be repaired
		}
		x.repairs = append(x.repairs, m.examineCertificates(d)...)
		isSuspect = d.isLiveCopy.Load() || d.metadataOnly && d.isCopy() || exists(filepath.Join(d.file(metaFolder), damageNote))
		return x
	})
	if err != nil {
		return examined{obstacle: errHung(d.path)}
	}
	if readAll || isSuspect {
		m.log.Info("a disk is checked in full, because it is a copy or had damaged metadata; that can take long", "folder", d.path)
		readAll, limit = true, wholeTableTimeout
	}
	x, err := d.awaitExamined(surveyTimeout, limit, func() examined {
		x := blocks
		if hasMetaFolder(d) || e.Meta.ID != "" {
			c, err := m.metaFolderOf(d).Examine(cluster, readAll)
			c.ID = cmp.Or(c.ID, e.Meta.ID)
			x.metas, x.obstacle = []examinedMeta{{d, c}}, err
		}
		return x
	})
	if err != nil {
		return examined{obstacle: errHung(d.path)}
	}
	return x
}

// awaitExamined waits up to limit for read, as long as the disk responds to each probe within timeout. A slow disk must
// not count as hung: the server would start without its checks, on files that read has locked.
func (d *disk) awaitExamined(timeout, limit time.Duration, read func() examined) (examined, error) {
	done := make(chan examined, 1)
	go func() { done <- read() }()
	for began, responds := time.Now(), true; responds && time.Since(began) < limit; {
		select {
		case x := <-done:
			return x, nil
		case <-time.After(timeout / probesPerTimeout):
		}
		responds = !isHung(d.writes.Do(timeout, d.touch)) || len(done) > 0
	}
	return examined{}, hung.ErrNoResponse
}

// touch reaches the device past the page cache. It changes only the folder's access time.
func (d *disk) touch() error {
	return errors.Join(os.Chtimes(d.path, time.Now(), time.Time{}), durablefile.SyncDir(d.path))
}

// otherAdminAddresses is for a machine with metaservers, whose base port may be unknown. Its login lists its own first.
func (m *Machine) otherAdminAddresses() (others []string) {
	_, saved := m.findLogin()
	base := m.formerBasePort()
	for _, address := range saved.Servers.Admin {
		host, port := splitAddress(address)
		if n := port - base - adminPorts; host != m.formerHost || n <= -maxMetaNumber || n >= maxMetaNumber {
			others = append(others, address)
		}
	}
	return others
}

// formerBasePort returns the base port of the last run, or one of the next few ports.
func (m *Machine) formerBasePort() int {
	_, saved := m.findLogin()
	if len(saved.Servers.Admin) == 0 {
		return cmp.Or(m.cfg.BasePort, DefaultBasePort)
	}
	_, port := splitAddress(saved.Servers.Admin[0])
	return port - adminPorts
}

func splitAddress(address string) (host string, port int) {
	host, digits, _ := net.SplitHostPort(address)
	port, _ = strconv.Atoi(digits)
	return host, port
}

// judge decides whether Raft can continue with these folders, and whether they have all committed entries.
func (x *examined) judge(r record) {
	x.hasOtherMachines = len(x.others) > 0
	if len(x.metas) == 0 {
		x.lacksQuorum = !x.hasOtherMachines && len(x.replaced) > 0 && len(x.replaced) == len(metadataDisks(x.missing, nil))
		return
	}
	if x.isRecovering() {
		return
	}
	newest := slices.MaxFunc(x.metas, func(a, b examinedMeta) int {
		if !a.Version.IsZero() && !b.Version.IsZero() && a.Version.Generation != b.Version.Generation {
			return a.Version.Compare(b.Version)
		}
		return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
	})
	for i, n := range newest.Nodes {
		isHere := n.GetZone() == r.Name || slices.ContainsFunc(slices.Concat(r.Disks, r.Lost), func(e entry) bool { return int(e.Node) == i+1 })
		x.hasOtherMachines = x.hasOtherMachines || !isHere && n.GetState() != pb.NodeState_NODE_STATE_REMOVED
	}
	voters := votersOf(newest.Members)
	if len(voters) == 0 {
		// No log tells who votes. Two other machines would have a quorum.
		x.lacksQuorum = len(x.others) < 2 && slices.ContainsFunc(x.metas, func(c examinedMeta) bool { return c.Damage != nil })
		return
	}
	mayBeElsewhere := x.hasOtherMachines || x.missesMetadata()
	var damaged, outdated, withEnd int
	for _, id := range voters {
		at := slices.IndexFunc(x.metas, func(c examinedMeta) bool { return c.ID == id })
		switch {
		case at < 0 && mayBeElsewhere:
		case at < 0 || x.metas[at].Damage != nil:
			damaged++
		case x.isOutdated(x.metas[at]):
			outdated++
		}
		if at >= 0 && x.metas[at].HasLogEnd && !x.isOutdated(x.metas[at]) {
			withEnd++
		}
	}
	quorum := len(voters)/2 + 1
	x.lacksQuorum = len(voters)-damaged < quorum
	x.isRolledBack = outdated >= quorum && !x.hasOtherMachines
	// A committed entry is in the logs of a quorum, and so in one of any more than the rest.
	if newest.HasLogEnd && withEnd > len(voters)-quorum && (!newest.MayBeUndone || withEnd == len(x.metas) && !mayBeElsewhere) {
		x.newest = &newest
	}
}

func (x *examined) isOutdated(c examinedMeta) bool {
	return !c.Version.IsZero() && c.Version.Less(x.seen)
}

// mayBeLossless predicts the result of a rebuild without building anything.
func (x *examined) mayBeLossless() bool {
	return x.newest != nil && slices.ContainsFunc(x.metas, func(c examinedMeta) bool { return c.HasCA })
}

// isBehindWitness reports whether this machine has seen a later entry than the one given.
func (m *Machine) isBehindWitness(v protocol.Version, index uint64) bool {
	return m.replica.Witness.IsAheadOf(readonly.Position{Generation: v.Generation, Index: index})
}

func (x *examined) describe() Examination {
	e := Examination{NeedsRebuild: x.needsRebuild() || len(x.repairs) > 0}
	for _, r := range x.repairs {
		e.Faults = append(e.Faults, r.String())
	}
	hasFailed := false
	for _, c := range x.metas {
		switch {
		case c.Damage != nil && (x.needsRebuild() || hasMetaFolder(c.disk)):
			e.Faults = append(e.Faults, protocol.AsError(c.Damage).Detail)
		case x.isOutdated(c) && x.needsRebuild():
			e.Faults = append(e.Faults, fmt.Sprintf("the metadata in %s ends at version %s, and the blocks have seen %s: it was rolled back, or copied before them",
				c.disk.file(metaFolder), c.Version, x.seen))
		}
		hasFailed = hasFailed || x.needsRebuild() && exists(c.disk.file(lossReport+plannedSuffix))
	}
	if x.needsRebuild() && len(e.Faults) == 0 {
		e.Faults = []string{"the metadata needs metaservers whose folders are on none of these disks"}
	}
	e.MayLose = x.needsRebuild() && (!x.mayBeLossless() || hasFailed)
	return e
}
