package blockserver

import (
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// The store encrypts the disks. The server tells the metaservers which are encrypted, encrypts the private key of its
// certificate, and keeps each disk's key slot for the cluster's recovery key current.

// encryptionOf returns the encryption state of a disk.
func (s *Server) encryptionOf(d store.DiskState) *pb.FolderEncryption {
	switch {
	case d.Key != nil:
		if outer := s.cfg.OuterFolder; outer != nil && atrest.RecoveryKeyName(outer.Recovery()) != d.RecoveryKey {
			d.RecoveryKey = "" // `ashlar disk unlock` needs both folders
		}
		return &pb.FolderEncryption{
			State: pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED, RecoveryKey: d.RecoveryKey,
			RootKeyOnDisk: s.hasRootKey[d.Path], OfMachine: s.cfg.OuterFolder != nil && !s.cfg.NoMetaserver,
		}
	case s.cfg.DisksAreEncrypted:
		return &pb.FolderEncryption{State: pb.EncryptionState_ENCRYPTION_STATE_DECLARED}
	}
	return nil
}

// logRotation logs the result of a root key rotation. Only missing disks can still have the old key, because a disk
// that fails to rotate either keeps the store from opening or counts as missing.
func (s *Server) logRotation() {
	var left []string
	for _, d := range s.store.MissingDisks() {
		left = append(left, "the missing disk "+d.ID.String())
	}
	s.cfg.Keys.LogRotation(s.cfg.Logger, left)
}

// weakestEncryption returns the state of the disk with the least protection.
func (s *Server) weakestEncryption() pb.EncryptionState {
	for _, d := range s.store.Disks() {
		if d.Key == nil {
			return s.encryptionOf(d).GetState()
		}
	}
	return pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED
}

// refusePlainDisks returns the error for a cluster that requires encryption, if a disk lacks it.
func (s *Server) refusePlainDisks() error {
	for _, d := range s.store.Disks() {
		if s.encryptionOf(d) == nil {
			return protocol.Errorf(protocol.PreconditionFailed,
				"the cluster requires encryption, and the data folder %s is not encrypted. A folder is encrypted only when it is created: "+
					"start with --root-key-file and a new folder in its place. If the disk is encrypted below the file system, add --disks-are-encrypted", protocol.Quote(d.Path))
		}
	}
	return nil
}

// refuseUnusedRootKey returns an error if the node has a root key, but no encrypted disk. A missing disk may be one.
func (s *Server) refuseUnusedRootKey() error {
	disks := s.store.Disks()
	isProtected := func(d store.DiskState) bool { return s.encryptionOf(d) != nil }
	if s.cfg.Keys.Root == nil || slices.ContainsFunc(disks, isProtected) || len(s.store.MissingDisks()) > 0 {
		return nil
	}
	return atrest.RefusePlain(disks[0].Path, "let a blockserver with the root key and empty folders join")
}

// explainRefusal names the folder if the metaservers refuse the node because it is unencrypted. Otherwise it returns
// nil.
func (s *Server) explainRefusal(err error) error {
	if protocol.KindOf(err) != protocol.PreconditionFailed {
		return nil
	}
	return s.refusePlainDisks()
}

// keyOfCertificate returns the folder key of the disk that has this certificate file; nil if the disk is unencrypted.
func (s *Server) keyOfCertificate(path string) *atrest.Key {
	for _, d := range s.store.Disks() {
		if filepath.Join(d.Path, join.FileName) == path {
			return d.Key
		}
	}
	return nil
}

// certificateNames returns the trust.Files that load the certificate file at path, decrypting it if its disk is
// encrypted.
func (s *Server) certificateNames(path string) trust.Files {
	return join.SealedNames(path, s.keyOfCertificate(path))
}

// noteRecoveryKey passes the public half of the recovery key on to keepRecoverySlots, so that a disk that hangs does
// not delay the refresh of the keys for passes (access tokens). The leader resends the key every few seconds, so an
// update may be dropped.
func (s *Server) noteRecoveryKey(public []byte) {
	if len(public) == 0 {
		return
	}
	select {
	case s.recoveryKeys <- public:
	default:
	}
}

// keepRecoverySlots keeps the disks' key slots in sync with the cluster's recovery key until the server stops.
func (s *Server) keepRecoverySlots() {
	for failing := false; ; {
		select {
		case <-s.life.Done():
			return
		case public := <-s.recoveryKeys:
			failing = s.renewRecoverySlots(public, failing)
		}
	}
}

// renewRecoverySlots rewrites the disks' recovery key slots. It reports whether that has failed, and logs a failure
// unless failedBefore is set. The node serves anyway, and its status shows the disks that the recovery key does not
// open.
func (s *Server) renewRecoverySlots(public []byte, failedBefore bool) (failed bool) {
	err := s.store.SetRecoveryKey(s.life, public)
	if err != nil && !failedBefore && s.life.Err() == nil {
		s.cfg.Logger.Warn("the recovery key does not open every disk yet; the node tries again", "error", err)
	}
	return err != nil
}
