package api

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// maxListed bounds each list in the description of a backup, which must fit into protocol.MaxUserMetadata.
const maxListed = 64

// AccessEnded is the result of [BackupSetup.Change] if only keys, identities or certificates call for a backup.
const AccessEnded = "access has ended"

// BackupSetup is the configuration that determines whether a backup can be found and decrypted: the nodes and their
// disks, the encryption, the recovery key, the CA and the recovery generation (epoch). When it changes, the cluster
// needs a new backup.
type BackupSetup struct {
	digest      string
	row         *record.Cluster
	nodes       []*record.Node
	recoveryKey string
	// loggedAuthority identifies the CA recorded in the Raft log, which records none until the first CA rotation.
	// heldAuthority identifies the CA that this server would put into a backup, and may lag behind loggedAuthority.
	loggedAuthority, heldAuthority string
}

// ReadBackupSetup returns the current setup. ca is the certificate of the CA whose key this server has, or nil.
func ReadBackupSetup(r state.Reader, ca []byte) (BackupSetup, error) {
	row, errRow := state.ClusterRow(r)
	nodes, errNodes := state.Nodes(r)
	key, errKey := state.RecoveryKey(r)
	authorities, errAuthorities := state.Authorities(r)
	isEncrypted, errEncrypted := state.IsEncrypted(r)
	if err := cmp.Or(errRow, errNodes, errKey, errAuthorities, errEncrypted); err != nil {
		return BackupSetup{}, err
	}
	s := BackupSetup{row: row, nodes: nodes, recoveryKey: key.GetName(), heldAuthority: fingerprint(ca)}
	if all := authorities.GetCertificates(); len(all) > 0 {
		s.loggedAuthority = fingerprint(all[0])
	}
	facts := fmt.Appendln(nil, row.GetGeneration(), isEncrypted, row.GetEncryptionRequired(), key.GetPublicKey(), state.VersionFromPB(authorities.GetVersion()))
	for i, n := range nodes {
		if state.IsMember(n) {
			facts = fmt.Appendln(facts, i, n.GetAddress(), diskFingerprints(n))
		}
	}
	s.digest = fingerprint(facts)
	return s, nil
}

func fingerprint(content []byte) string {
	if len(content) == 0 {
		return ""
	}
	return protocol.HashOf(content).String()[:16]
}

func diskFingerprints(n *record.Node) (all []string) {
	for _, d := range n.GetDisks() {
		if len(d.GetDisk()) > 0 {
			all = append(all, fingerprint(d.GetDisk()))
		}
	}
	return all
}

// Describe records in b the configuration s under which the backup started, the nodes that stored its manifest
// (stored), and the nodes that were unreachable (missed).
func (s BackupSetup) Describe(b *Backup, stored, missed []uint32) {
	var disks, silent []string
	// The newest nodes come first, because they are likely to stay longest.
	for i, n := range slices.Backward(s.nodes) {
		if slices.Contains(stored, uint32(i+1)) {
			disks = append(disks, diskFingerprints(n)...)
		} else if slices.Contains(missed, uint32(i+1)) {
			silent = append(silent, strconv.Itoa(i+1))
		}
	}
	b.setup, b.authority, b.revocations = s.digest, s.heldAuthority, s.describeRevocations()
	b.disks, b.missed = strings.Join(disks[:min(len(disks), maxListed)], " "), strings.Join(silent[:min(len(silent), maxListed)], " ")
}

// describeRevocations returns a text that changes whenever a key, an identity or a certificate may have lost access. A
// restore of an older backup would give that access back.
func (s BackupSetup) describeRevocations() string {
	if s.row.GetKeyEnded() == nil && state.CountRevocations(s.row) == 0 {
		return ""
	}
	return fmt.Sprint(state.VersionFromPB(s.row.GetKeyEnded()), " ", state.CountRevocations(s.row))
}

// Change returns a fingerprint of the current configuration if it calls for a newer backup than last, and enough nodes
// are reachable to store one. Otherwise it returns "".
func (s BackupSetup) Change(last Backup, responds func(protocol.NodeID) bool) string {
	if last.Version.IsZero() && s.recoveryKey == "" {
		return "" // a new cluster: a backup at once would have neither objects nor secrets
	}
	changed := last.setup != s.digest || last.authority != s.heldAuthority
	responding, missed := uint32(0), strings.Fields(last.missed)
	for i, n := range s.nodes {
		if state.IsMember(n) && responds(protocol.NodeID(i+1)) {
			responding++
			changed = changed || slices.Contains(missed, strconv.Itoa(i+1))
		}
	}
	hasEndedAccess := last.revocations != s.describeRevocations()
	switch {
	case responding < max(s.row.GetSettings().GetQuorum(), 1):
		return ""
	case changed:
		return fmt.Sprint(s.digest, s.heldAuthority, responding)
	case hasEndedAccess:
		return AccessEnded
	}
	return ""
}

// whyUnusable returns why b cannot be restored, as the end of a sentence, or "" if it can.
func (s BackupSetup) whyUnusable(b Backup) string {
	disks := strings.Fields(b.disks)
	hasManifest := func(n *record.Node) bool {
		return state.IsMember(n) && slices.ContainsFunc(diskFingerprints(n), func(d string) bool { return slices.Contains(disks, d) })
	}
	switch {
	case b.Version.Generation != s.row.GetGeneration():
		return "is from before the cluster was restored or recovered"
	case len(disks) > 0 && !slices.ContainsFunc(s.nodes, hasManifest):
		return "can be found only on disks that have left the cluster"
	case b.authority != "" && s.loggedAuthority != "" && b.authority != s.loggedAuthority:
		return "has a CA that was replaced since"
	case s.recoveryKey != "" && b.RecoveryKey != s.recoveryKey && b.setup != s.digest: // with the same setup, the leader had no secrets
		return "does not open with the current recovery key, which ends in " + s.recoveryKey
	}
	return ""
}
