package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func validatePutMetaMember(q *record.PutMetaMember) error {
	m := q.Member
	if id := m.GetId(); id == "" || len(id) > protocol.MaxAddressLength {
		return protocol.Errorf(protocol.InvalidArgument, "a metaserver's id must have 1 to %d bytes, not %d",
			protocol.MaxAddressLength, len(id))
	}
	for _, address := range []string{m.ClientAddress, m.RaftAddress, m.AdminAddress} {
		if err := validateAddress(address); err != nil {
			return err
		}
	}
	if err := validateFolderEncryption(m.Encryption); err != nil {
		return err
	}
	if err := validateAccessFlags(m.AccessFlags); err != nil {
		return err
	}
	if err := validateZone(m.Zone); err != nil {
		return err
	}
	return ValidateMachine(m.Machine)
}

// ValidateMachine accepts the label of a machine, or no label.
func ValidateMachine(label string) error {
	if label != "" && (len(label) > protocol.MaxZoneLength || validateAddress(label) != nil) {
		return protocol.Errorf(protocol.InvalidArgument, "the name of a machine must be at most %d bytes of printable ASCII without spaces; %s is not",
			protocol.MaxZoneLength, protocol.Quote(label))
	}
	return nil
}

// validateAddress accepts printable ASCII without spaces.
func validateAddress(s string) error {
	if s == "" || len(s) > protocol.MaxAddressLength {
		return protocol.Errorf(protocol.InvalidArgument, "an address must have 1 to %d bytes, not %d", protocol.MaxAddressLength, len(s))
	}
	for i := range len(s) {
		if s[i] <= 0x20 || s[i] > 0x7e {
			return protocol.Errorf(protocol.InvalidArgument, "an address must be printable ASCII without spaces; %s is not", protocol.Quote(s))
		}
	}
	return nil
}

// putMetaMember records the addresses of a metaserver, and the highest feature level that
// it supports. From level 2 on it refuses a metaserver that does not support the current
// level, because that one could not apply the log. This table does not say who votes;
// Raft's own configuration does.
func (a *applier) putMetaMember(q *record.PutMetaMember) *record.Result {
	member := &record.MetaMember{
		Id: q.Member.Id, ClientAddress: q.Member.ClientAddress, RaftAddress: q.Member.RaftAddress,
		AdminAddress: q.Member.AdminAddress, FeatureLevel: q.Member.FeatureLevel, Machine: q.Member.Machine,
		Encryption:  folderEncryption(q.Member.Encryption.GetState(), q.Member.Encryption.GetRecoveryKey()),
		AccessFlags: copyAccessFlags(q.Member.AccessFlags), Zone: q.Member.Zone,
	}
	if member.Encryption != nil && a.level() >= RootKeyPlaceLevel {
		member.Encryption.RootKeyOnDisk = q.Member.Encryption.RootKeyOnDisk
	}
	if err := CheckEncryption(a.cluster, "metaserver "+protocol.Quote(member.Id), member.Encryption.GetState()); err != nil {
		return a.refuseWith(err)
	}
	if a.level() >= 2 && member.FeatureLevel < a.level() {
		return a.refuse(protocol.Unsupported,
			"this cluster is at feature level %d and metaserver %s knows only level %d: install the release that the other metaservers run, and start it again",
			a.level(), protocol.Quote(member.Id), member.FeatureLevel)
	}
	members, err := MetaMembers(a)
	a.noteError(err)
	known := slices.IndexFunc(members, func(m *record.MetaMember) bool { return m.Id == member.Id })
	if known < 0 && len(members) >= protocol.MaxMetaservers {
		return a.refuse(protocol.LimitExceeded, "there are %d metaservers, which is the limit; remove one with `ashlar member remove`", len(members))
	}
	if known < 0 || !sameMember(members[known], member) {
		a.store(keyMetaMember(member.Id), member)
		a.takeVersion()
	}
	if known < 0 {
		a.auditMetaMember(pb.AuditKind_AUDIT_KIND_METASERVER_ADDED, member)
	}
	a.updateAccessRules()
	return a.success()
}

// auditMetaMember writes an audit row about a metaserver. Logs of feature level 1 have no such rows.
func (a *applier) auditMetaMember(kind pb.AuditKind, m *record.MetaMember) {
	if a.level() >= 2 {
		a.addAuditRow(&pb.AuditRow{Kind: kind, Key: m.Id, Address: m.ClientAddress})
	}
}

func sameMember(x, y *record.MetaMember) bool {
	return x.ClientAddress == y.ClientAddress && x.RaftAddress == y.RaftAddress &&
		x.AdminAddress == y.AdminAddress && x.FeatureLevel == y.FeatureLevel && x.Machine == y.Machine && x.Zone == y.Zone &&
		x.Encryption.GetState() == y.Encryption.GetState() && x.Encryption.GetRecoveryKey() == y.Encryption.GetRecoveryKey() &&
		x.Encryption.GetRootKeyOnDisk() == y.Encryption.GetRootKeyOnDisk() && sameAccessFlags(x.AccessFlags, y.AccessFlags)
}

func (a *applier) removeMetaMember(q *record.RemoveMetaMember) *record.Result {
	key, member := keyMetaMember(q.Id), &record.MetaMember{}
	if !a.load(key, member) {
		return a.refuse(protocol.NotFound, "no metaserver %s is known", protocol.Quote(q.Id))
	}
	a.delete(key)
	a.takeVersion()
	a.auditMetaMember(pb.AuditKind_AUDIT_KIND_METASERVER_REMOVED, member)
	return a.success()
}

// MetaMembers returns the metaservers that the log knows, by id.
func MetaMembers(r Reader) ([]*record.MetaMember, error) {
	var out []*record.MetaMember
	err := scanRows(r, []byte{tableMetaMembers}, func(_ []byte, m *record.MetaMember) bool {
		out = append(out, m)
		return true
	})
	return out, err
}
