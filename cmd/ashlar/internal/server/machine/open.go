package machine

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/draw"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/hostport"
	"github.com/ashlar/ashlar/internal/mount"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// Open checks and locks the disks, and gives new ones their marker. It starts no server. The
// error is InvalidArgument if a folder is refused. The caller must call Close.
//
// A disk that does not respond counts as missing. If the machine cannot start without it, Open waits for it.
func Open(cfg Config) (*Machine, error) {
	if err := errors.Join(durablefile.CheckServerSystem(), cfg.check()); err != nil {
		return nil, err
	}
	return openWith(cfg, newSurvey(surveyTimeout))
}

func openWith(cfg Config, s *survey) (*Machine, error) {
	for {
		m := newMachine(cfg)
		m.survey = s
		err := m.open()
		if err == nil {
			return m, nil
		}
		m.Close()
		if len(s.late) == 0 || errors.Is(err, errInUse) {
			return nil, err
		}
		s.awaitLate(cfg.Logger, err)
	}
}

// closeUnused unlocks d, unless the machine uses it.
func (m *Machine) closeUnused(d *disk) {
	if !slices.Contains(m.disks.all(), d) {
		d.close()
	}
}

func (m *Machine) open() error {
	m.ignoreRestoreOfPeer()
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
	p, err := makePlan(folders, recall(m.cfg.Memory), m.cfg.Format, m.cfg.Lost)
	if err != nil {
		return err
	}
	for _, why := range p.skipped {
		m.log.Warn("a folder is not used", "reason", why)
	}
	if p.record == nil {
		p.record = &record{Machine: draw.ID(), Name: m.cfg.defaultName()}
	}
	if err := m.checkLateFolders(p); err != nil {
		return err
	}
	m.record, m.formerHost = *p.record, p.record.Host
	m.openWitness()
	for _, f := range p.known {
		if err := locked[f.path].whyLocked; err != nil {
			return err
		}
		m.useDisk(locked[f.path])
	}
	m.sortDisks()
	if err := m.checkMetadataDirs(p); err != nil {
		return err
	}
	if err := m.finishMove(); err != nil {
		return err
	}
	for _, d := range m.disks.all() {
		if err := m.refuseOldCopy(d); err != nil {
			return err
		}
	}
	if err := m.repairAtStart(); err != nil {
		return err
	}
	*p.record = m.snapshot()
	for _, e := range p.missing() {
		m.troubles[part{disk: e.ID}] = protocol.Errorf(protocol.Disk, "it is missing")
	}
	if err := m.checkStart(); err != nil {
		return err
	}
	if err := m.checkRootKeyPlace(p.fresh); err != nil {
		return err
	}
	if err := m.rotateRootKey(p.missing()); err != nil {
		return err
	}
	m.updateKeyFiles()
	if len(p.known) == 0 {
		m.warnOfMissingVolumes(p.fresh)
	}
	for _, f := range p.fresh {
		if err := m.addDisk(f); err != nil {
			return err
		}
	}
	m.sortDisks()
	m.usesMetadataDisks = m.hasMetadataDisks()
	m.warnOfSingleMetadataDisk()
	m.warnOfSharedFileSystems()
	m.warnOfVolatileWitness()
	return m.save(true, func(r *record) {
		r.Name = cmp.Or(m.cfg.Zone, r.Name)
		r.OwesInvitation = !hostport.IsLoopback(m.cfg.Advertise) && (r.OwesInvitation || hostport.IsLoopback(r.Host))
		r.Host = m.cfg.Advertise
		r.LostMachines = slices.DeleteFunc(r.LostMachines, func(name string) bool { return !slices.Contains(m.cfg.Lost, name) })
		for _, f := range p.known {
			r.noteFound(f)
		}
	})
}

// sortDisks puts the disks that may be erased or retired last, because the first disk stores the HTTPS key and the
// client certificate in use.
func (m *Machine) sortDisks() {
	rank := func(d *disk) int {
		switch {
		case d.metadataOnly:
			return 2 * maxDisks
		case m.isOutdated(d):
			return maxDisks + m.entry(d).Slot
		}
		return m.entry(d).Slot
	}
	m.disks.set(slices.SortedStableFunc(slices.Values(m.disks.all()), func(a, b *disk) int { return rank(a) - rank(b) }))
}

// checkStart refuses a command line that conflicts with the machine record stored on the disks.
func (m *Machine) checkStart() error {
	if former := m.record.Host; m.cfg.Listen == "" && !m.record.Cluster.IsZero() && !hostport.IsLoopback(former) {
		return refuse("other machines know this one as %s, and without --listen they could not reach it; add --listen %s, or --listen %s for this machine only",
			former, former, loopback)
	}
	if err := cmp.Or(m.checkJoin(), m.refuseRestoreOfRunning(), m.checkRestore()); err != nil {
		return err
	}
	return m.planRecovery()
}

func (m *Machine) warnOfSharedFileSystems() {
	first := map[uint64]string{}
	var shared []string
	for _, d := range m.disks.all() {
		device, err := mount.Device(d.path)
		if err != nil {
			continue
		}
		if other, seen := first[device]; seen {
			shared = union(shared, []string{other, d.path})
		} else {
			first[device] = d.path
		}
	}
	if len(shared) > 0 {
		m.log.Warn("folders on one file system count as separate disks, but they fail together", "folders", strings.Join(shared, " "))
	}
}

// update changes the machine record, and writes it to all working disks. It fails if no write succeeds.
func (m *Machine) update(change func(*record)) error { return m.save(false, change) }

func (m *Machine) save(always bool, change func(*record)) error {
	m.saving.Lock()
	defer m.saving.Unlock()
	before := m.snapshot()
	r := before.clone()
	change(&r)
	changed := !reflect.DeepEqual(r, before)
	if changed {
		r.Revision++
	} else if !always {
		return nil
	}
	// Ignore write errors if the record is unchanged: a machine must start even if its disks are full. It must also
	// start on a read-only disk that is mounted elsewhere now.
	if err := m.onEachDisk(func(d *disk) error { return d.writeMarker(r) }); err != nil && changed && (!always || !durable.IsReadOnly(err)) {
		return err
	}
	m.mu.Lock()
	m.record = r
	m.mu.Unlock()
	if err := r.remember(m.cfg.Memory); err != nil {
		m.forgetful.Do(func() {
			m.log.Warn("the list of disks is kept only on the disks; if all are unmounted at a start, only "+
				mount.Table+" and other machines prevent a new cluster", "error", err)
		})
	}
	return nil
}

// refuseWiped refuses to bootstrap a cluster at an address that another cluster's servers connect to. They connect to
// the Raft and blockserver ports. Joining machines use neither before they have a certificate.
func (m *Machine) refuseWiped(ctx context.Context) error {
	if hostport.IsLoopback(m.cfg.Advertise) {
		return nil
	}
	// The file makes the refusal persistent: at a later start, the other servers may be unreachable.
	note := m.disks.all()[0].file(calledFile)
	caller, err := os.ReadFile(note)
	if errors.Is(err, fs.ErrNotExist) {
		var found string
		if found, err = m.awaitCaller(ctx); found == "" {
			return err
		}
		caller = []byte(found)
		err = durablefile.Replace(note, caller)
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	return refuse("a cluster expects a machine at this address, so a second one is not created: %s has tried to connect. If the disks are not mounted, mount them. "+
		"If they are lost, add --join and --token, which `ashlar token create --machine` prints on another machine. "+
		"If the cluster is meant to be new, give it another address or --base-port, and delete %s", caller, note)
}

func (m *Machine) awaitCaller(ctx context.Context) (string, error) {
	var ports []int
	for slot := range maxMetaservers {
		ports = append(ports, raftPorts+slot)
	}
	for _, d := range m.dataDisks() {
		ports = append(ports, blockPort(m.entry(d).Slot))
	}
	callers := make([]string, len(ports))
	var listening errgroup.Group
	for i, port := range ports {
		listening.Go(func() error {
			ln, err := net.Listen("tcp", m.cfg.listenAddress(port))
			if err != nil {
				return err
			}
			defer ln.Close()
			callers[i], err = metaserver.AwaitCaller(ctx, ln, metaserver.DefaultListenFirst)
			return err
		})
	}
	err := listening.Wait()
	return cmp.Or(callers...), err
}
