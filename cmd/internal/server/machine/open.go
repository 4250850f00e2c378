package machine

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/server/repair"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/network/hostport"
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
	return openWith(cfg, disks.NewSurvey(disks.SurveyTimeout))
}

func openWith(cfg Config, survey *disks.Survey) (*Machine, error) {
	for {
		m := newMachine(cfg)
		m.ignoreRestoreOfPeer()
		m.disks = disks.NewSet(m.cfg.diskConfig(), survey)
		err := m.open()
		if err == nil {
			m.record = monitor.NewRecord(m.cfg.newStart())
			m.monitor = monitor.New(m, new(hung.Guards), m.disks.Config().Logger)
			return m, nil
		}
		m.Close()
		if !survey.HasLate() || errors.Is(err, disks.ErrInUse) {
			return nil, err
		}
		survey.AwaitLate(cfg.Logger, err)
	}
}

func (m *Machine) open() error {
	folders, err := m.disks.InspectNamed()
	if err != nil {
		return err
	}
	err = repair.Markers(m.disks, folders)
	if err != nil {
		return err
	}
	p, err := m.disks.Open(folders)
	if err != nil {
		return err
	}
	m.openWitness()
	err = repair.AtStart(m.disks, repair.StartOptions{BasePort: m.cfg.BasePort, Witness: m.replica.Witness, ReplacesRunning: m.cfg.ReplaceRunningCluster})
	if err != nil {
		return err
	}
	for _, e := range m.disks.Missing() {
		m.troubles[part{disk: e.ID}] = protocol.Errorf(protocol.Disk, "it is missing")
	}
	err = m.checkStart()
	if err != nil {
		return err
	}
	err = m.disks.Prepare(p)
	if err != nil {
		return err
	}
	m.warnOfSingleMetadataDisk()
	m.warnOfVolatileWitness()
	err = m.disks.Rewrite(func(r *disks.Record) {
		takeZone(r, m.cfg.Zone)
		r.OwesInvitation = !hostport.IsLoopback(m.cfg.Advertise) && (r.OwesInvitation || hostport.IsLoopback(r.Host))
		r.Host = m.cfg.Advertise
		r.LostMachines = slices.DeleteFunc(r.LostMachines, func(name string) bool { return !slices.Contains(m.cfg.Lost, name) })
		for _, f := range p.Known {
			r.NoteFound(f)
		}
	})
	if err != nil {
		return err
	}
	m.disks.RecordSources(p)
	return nil
}

// checkStart refuses a command line that conflicts with the machine record stored on the disks.
func (m *Machine) checkStart() error {
	if former := m.disks.Record().Host; m.cfg.Listen == "" && !m.disks.Record().Cluster.IsZero() && !hostport.IsLoopback(former) {
		return refuse("other machines know this one as %s, and without --listen they could not reach it; add --listen %s, or --listen %s for this machine only",
			former, former, ports.Loopback)
	}
	if err := cmp.Or(m.checkJoin(), m.refuseRestoreOfRunning(), m.checkRestore(), m.refuseMistypedFolder()); err != nil {
		return err
	}
	return m.planRecovery()
}

// refuseWiped refuses to bootstrap a cluster at an address that another cluster's servers connect to. They connect to
// the Raft and blockserver ports. Joining machines use neither before they have a certificate.
func (m *Machine) refuseWiped(ctx context.Context) error {
	if hostport.IsLoopback(m.cfg.Advertise) {
		return nil
	}
	// The file makes the refusal persistent: at a later start, the other servers may be unreachable.
	note := m.disks.All()[0].File(disks.CalledFile)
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
	var offsets []int
	for slot := range ports.MaxMetaservers {
		offsets = append(offsets, ports.Raft+slot)
	}
	for _, d := range m.disks.DataDisks() {
		offsets = append(offsets, ports.Block(m.disks.Entry(d).Slot))
	}
	callers := make([]string, len(offsets))
	var listening errgroup.Group
	for i, port := range offsets {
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
