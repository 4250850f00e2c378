package disks

import (
	"bytes"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Backups have the cluster's secrets only if it has a recovery key, and a start without a terminal makes none. Until
// there is one, each disk has a spare copy of the secrets, so that access keys and certificates outlive the loss of all
// metadata. A disk has an operator's login anyway, with which its holder can get the CA.

// spareSecretsLevel is the feature level from which disks get SecretsFile. Earlier releases do not erase it.
const spareSecretsLevel = 11

// KeepSpareSecrets copies the secrets of this machine's metaserver to all disks, or erases the copies if the cluster has
// a recovery key. status must come from the leader.
func (s *Set) KeepSpareSecrets(status *pb.ClusterStatus) error {
	if status.GetFeatureLevel() < spareSecretsLevel {
		return nil
	}
	keep := (*Disk).eraseSpareSecrets
	if status.GetRecoveryKey() == "" {
		source := s.FindMetaFolder()
		if source == nil {
			return nil
		}
		text, err := hung.Call(&source.Reads, Timeout, s.MetaFolderOf(source).EncodeSecrets)
		if err != nil || text == nil {
			return nil // A metaserver that joins has none yet, and a damaged one reports that itself.
		}
		keep = func(d *Disk) error {
			if source.IsEncrypted() && !d.IsEncrypted() {
				return d.eraseSpareSecrets()
			}
			return d.saveSpareSecrets(text)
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

func (d *Disk) eraseSpareSecrets() error { return durablefile.Erase(d.File(SecretsFile)) }

func (d *Disk) readSpareSecrets() ([]byte, error) { return d.Key().ReadFile(d.File(SecretsFile)) }

func (d *Disk) saveSpareSecrets(text []byte) error {
	old, _ := d.readSpareSecrets()
	if bytes.Equal(old, text) {
		return nil
	}
	return join.WriteSecret(d.File(SecretsFile), d.Key().SealFile(SecretsFile, text))
}

// ReadSpareSecrets returns the copies that can be read, for a rebuild or a restore.
func (s *Set) ReadSpareSecrets() (copies [][]byte) {
	for _, read := range ReadEach(s.All(), (*Disk).readSpareSecrets) {
		if read.Err == nil {
			copies = append(copies, read.Value)
		}
	}
	return copies
}
