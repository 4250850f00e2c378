package machine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/metadamage"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// A metaserver with damaged files is rebuilt from the others, while its disk goes on serving blocks:
//
//  1. The metaserver is stopped, and the leader misses it. If it responds, this folder is a clone.
//  2. The cluster commits a join token. So a quorum works without this member, and has every acknowledged write.
//  3. The folder is moved aside. After a crash from here on, addMetaserver does the rest.
//  4. A metaserver with a new id joins at the same ports, so the leader puts it in the old one's place. The old id
//     never votes again.

const (
	// maxRebuilds bounds the damaged folders that a disk may collect. Each rebuild copies all metadata.
	maxRebuilds = 3
	// quorumTimeout bounds steps 1 and 2. Then the old folder is tried again, because it may have been repaired.
	quorumTimeout = 20 * time.Second
)

var errRebuiltTooOften = errors.New("keeps damaging its metadata")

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
	waiting, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	isMember, err := m.awaitMissed(waiting, m.disks.Entry(d).Meta.ID)
	if err != nil {
		return nil, damage
	}
	if err := checkRebuildsLeft(d.File(disks.MetaFolder), damage); err != nil {
		return nil, err
	}
	token, err := m.awaitToken(waiting, trust.Meta)
	if err != nil {
		return nil, damage
	}
	if err := d.Check(); err != nil {
		return nil, err
	}
	aside, err := moveDamagedAside(d.File(disks.MetaFolder), damage)
	if err != nil {
		return nil, err
	}
	m.log.Warn("a damaged metaserver is rebuilt from the others; nothing is lost, and the disk keeps its blocks", "disk", d.ID, "old_files", aside, "damage", damage)
	if !isMember {
		return nil, m.disks.Update(func(r *disks.Record) { r.Entry(d.ID).Meta = disks.MetaEntry{} })
	}
	// Otherwise findReplaceable would take the new member, which the cluster does not list yet, for a retired one.
	m.noteTrouble(part{d.ID, roleMeta}, nil)
	return m.startMetaserver(ctx, d, func(cfg *metaserver.Config) { cfg.Token = token })
}

// noteDamage keeps errRebuiltTooOften in place during the next attempt, so that the diagnosis does not alternate.
func (m *Machine) noteDamage(d *disks.Disk, damage error) {
	m.mu.Lock()
	before := m.troubles[part{d.ID, roleMeta}]
	m.mu.Unlock()
	if !errors.Is(before, errRebuiltTooOften) {
		m.noteTrouble(part{d.ID, roleMeta}, damage)
	}
}

func (m *Machine) awaitMissed(ctx context.Context, id string) (isMember bool, err error) {
	select {
	case <-m.connected:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	err = m.retry(ctx, "a quorum without a damaged metaserver", func(ctx context.Context) error {
		list, err := admin.New(m.client).Members(ctx, false)
		if err == nil {
			isMember, err = checkMissed(list, id)
		}
		return err
	})
	return isMember, err
}

// checkMissed returns nil if list comes from a leader that does not reach the metaserver id.
func checkMissed(list *pb.MemberListAnswer, id string) (isMember bool, err error) {
	members := list.GetMembers()
	if !slices.ContainsFunc(members, func(x *pb.MetaMember) bool { return x.GetLeader() && x.GetId() == list.GetAnsweredBy() }) {
		return false, protocol.Errorf(protocol.Unavailable, "no leader has responded")
	}
	at := slices.IndexFunc(members, func(x *pb.MetaMember) bool { return x.GetId() == id })
	if at >= 0 && !members[at].GetSilent() {
		return false, protocol.Errorf(protocol.Unavailable, "metaserver %s responds at %s, so this folder may be a copy", id, members[at].GetClientAddress())
	}
	return at >= 0, nil
}

// checkRebuildsLeft returns a failure of the disk, which is no longer mere damage, so that a spare takes over.
func checkRebuildsLeft(dir string, damage error) error {
	old, err := metadamage.ListAside(dir)
	if err != nil || len(old) < maxRebuilds {
		return err
	}
	return protocol.Errorf(protocol.Disk, "the disk %w: after %d rebuilds, %s. If the cause is removed, delete %s, and it is rebuilt again",
		errRebuiltTooOften, len(old), metadamage.Of(damage).Error(), strings.Join(old, ", "))
}

func moveDamagedAside(dir string, damage error) (string, error) {
	aside, err := metadamage.MoveAside(dir)
	if err == nil {
		_ = metadamage.Record(aside, metadamage.Repair{Time: time.Now(), Damage: metadamage.Of(damage).Error(), OldFiles: aside}) // it is only displayed
	}
	return aside, err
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
