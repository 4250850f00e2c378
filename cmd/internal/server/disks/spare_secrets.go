package disks

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Backups have the cluster's secrets only if it has a recovery key, and a start without a terminal makes none. Until
// there is one, each disk has a share of the secrets, so that access keys and certificates outlive the loss of all
// metadata. It takes two shares to open them, because nothing can erase a forgotten disk, and the CA cannot be revoked.

// spareSecretsLevel is the feature level from which disks get SecretsFile. Earlier releases do not erase it.
const spareSecretsLevel = 11

// KeepSpareSecrets spreads the secrets of this machine's metaserver over all disks. It erases the shares if the cluster
// has a recovery key, or this machine has no metaserver. status must come from the leader.
func (s *Set) KeepSpareSecrets(status *pb.ClusterStatus) error {
	if status.GetFeatureLevel() < spareSecretsLevel {
		return nil
	}
	// The record decides, because the shares are for the moment at which the metadata can no longer be read.
	hasMetaserver := slices.ContainsFunc(s.Record().Disks, func(e Entry) bool { return e.Meta != MetaEntry{} })
	keep := (*Disk).eraseSpareSecrets
	if status.GetRecoveryKey() == "" && hasMetaserver {
		source := s.FindMetaFolder()
		if source == nil {
			return nil
		}
		spare, err := hung.Call(&source.Reads, Timeout, s.MetaFolderOf(source).EncodeSecrets)
		if err != nil || spare == nil {
			return nil // A metaserver that joins has none yet, and a damaged one reports that itself.
		}
		holders, isOnlyNode := s.listShareHolders(), len(s.DataDisks()) == 1 && countMembers(status) <= 1
		keep = func(d *Disk) error {
			isLessProtected := source.IsEncrypted() && !d.IsEncrypted()
			if isLessProtected || !slices.Contains(holders, d.ID) {
				return d.eraseSpareSecrets()
			}
			// A metaserver's disk has the CA anyway, and the only data disk has no other one to rely on.
			share, err := credentials.ShareSpare(spare, holders, d.ID, isOnlyNode || d.HasMetaFolder())
			if err != nil {
				return err
			}
			return d.saveSpareSecrets(share)
		}
	}
	s.saving.Lock()
	defer s.saving.Unlock()
	err := s.WriteEach(keep)
	if IsHung(err) {
		return nil // the next call tries again
	}
	return err
}

// listShareHolders includes missing disks, so that their shares still fit when they return.
func (s *Set) listShareHolders() (ids []string) {
	for _, e := range s.Record().Disks {
		if !e.Replaced {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

func countMembers(status *pb.ClusterStatus) (count int) {
	for _, n := range status.GetNodes() {
		if n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			count++
		}
	}
	return count
}

func (d *Disk) eraseSpareSecrets() error { return durablefile.Erase(d.File(SecretsFile)) }

func (d *Disk) readSpareSecrets() ([]byte, error) { return d.Key().ReadFile(d.File(SecretsFile)) }

func (d *Disk) saveSpareSecrets(text []byte) error {
	old, _ := d.readSpareSecrets()
	if bytes.Equal(old, text) {
		return nil
	}
	err := d.eraseSpareSecrets() // The old share may open the secrets alone.
	if err != nil {
		return err
	}
	return join.WriteSecret(d.File(SecretsFile), d.Key().SealFile(SecretsFile, text))
}

// ReadSpareSecrets returns the shares that can be read, for a rebuild or a restore.
func (s *Set) ReadSpareSecrets() (shares [][]byte) {
	for _, read := range ReadEach(s.All(), (*Disk).readSpareSecrets) {
		if read.Err == nil {
			shares = append(shares, read.Value)
		}
	}
	return shares
}
