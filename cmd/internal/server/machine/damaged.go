package machine

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// A metaserver with damaged files is rebuilt by the rules of metadamage.Rebuild, while its disk goes on serving blocks.
// The write that proves the quorum creates the new member's join token. After a crash once the folder is moved aside,
// addMetaserver does the rest.

// runOrRebuildMetaserver is runMetaserver, but rebuilds a damaged one.
func (m *Machine) runOrRebuildMetaserver(ctx context.Context, d *disks.Disk, s *metaserver.Server) error {
	for {
		err := m.runMetaserver(ctx, d, s)
		if metadamage.Of(err) == nil || ctx.Err() != nil {
			return err
		}
		m.stopForRebuild(d, err)
		if !m.hasPeers(d) {
			return err
		}
		s, err = m.rebuildFromPeers(ctx, d, err)
		if s == nil {
			return err
		}
	}
}

func (m *Machine) hasPeers(d *disks.Disk) bool {
	return slices.ContainsFunc(m.disks.Record().Disks, func(e disks.Entry) bool { return e.ID != d.ID && e.Meta != disks.MetaEntry{} }) ||
		len(m.otherMetaservers())+len(m.cfg.Join) > 0
}

// rebuildFromPeers returns the new metaserver, or nil and nil if the old one has left the group already.
func (m *Machine) rebuildFromPeers(ctx context.Context, d *disks.Disk, damage error) (*metaserver.Server, error) {
	// The files of a disk that was unmounted look damaged too.
	if !d.IsWritable() {
		return nil, cmp.Or(d.Check(), damage)
	}
	m.noteDamage(d, damage)
	var token string
	rules := metadamage.Rebuild{
		Member: m.disks.Entry(d).Meta.ID, Damage: damage, Name: d.File(disks.MetaFolder), ListMembers: m.listMembers,
		Commit: func(ctx context.Context) (err error) {
			token, err = m.awaitToken(ctx, trust.Meta)
			return err
		},
	}
	isMember, err := rules.AwaitQuorum(ctx)
	if errors.Is(err, metadamage.ErrRebuiltTooOften) {
		return nil, err
	}
	if err != nil {
		m.log.Warn("waits for a quorum without a damaged metaserver", "error", err)
		return nil, damage
	}
	if err := d.Check(); err != nil {
		return nil, err
	}
	repair, err := rules.MoveAside(rules.Name)
	if err != nil {
		return nil, err
	}
	aside := repair.OldFiles
	_ = metadamage.Record(aside, repair) // it is only displayed
	m.log.Warn("a damaged metaserver is rebuilt from the others; nothing is lost, and the disk keeps its blocks", "disk", d.ID, "old_files", aside, "damage", damage)
	if !isMember {
		return nil, m.disks.Update(func(r *disks.Record) { r.Entry(d.ID).Meta = disks.MetaEntry{} })
	}
	// Otherwise findReplaceable would take the new member, which the cluster does not list yet, for a retired one.
	m.noteTrouble(part{d.ID, roleMeta}, nil)
	return m.startMetaserver(ctx, d, func(cfg *metaserver.Config) { cfg.Token = token })
}

// noteDamage keeps metadamage.ErrRebuiltTooOften in place during the next attempt, so that the diagnosis does not alternate.
func (m *Machine) noteDamage(d *disks.Disk, damage error) {
	m.mu.Lock()
	before := m.troubles[part{d.ID, roleMeta}]
	m.mu.Unlock()
	if !errors.Is(before, metadamage.ErrRebuiltTooOften) {
		m.noteTrouble(part{d.ID, roleMeta}, damage)
	}
}

func (m *Machine) listMembers(ctx context.Context) (*pb.MemberListAnswer, error) {
	select {
	case <-m.connected:
		return admin.New(m.client).Members(ctx, false)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// stopForRebuild notes damage that a running metaserver has met. It ends the machine if that has no other metaserver,
// because only the next start can repair it.
func (m *Machine) stopForRebuild(d *disks.Disk, cause error) {
	if metadamage.Of(cause) == nil {
		return
	}
	err := d.WriteDamageNote(cause)
	if err == nil && !m.hasPeers(d) {
		m.fail(protocol.Errorf(protocol.Corrupt, "%w. The next start repairs it, or says what `ashlar rebuild` would lose", cause))
	}
}
