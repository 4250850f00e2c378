package metaserver

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Folder is the folder of a metaserver, for programs that read it from outside.
type Folder struct {
	Dir string
	// Keys decrypt the folder, if it is encrypted.
	Keys atrest.Keys
}

// replicaOf returns the configuration for opening the Raft replica in this folder, which belongs to the server id.
func (f Folder) replicaOf(id identity) (replica.Config, error) {
	folder, err := atrest.OpenFolder(atrest.Dir(f.Dir), f.Keys)
	if err == nil {
		err = folder.CheckID(f.Dir, id.KeyID)
	}
	return replica.Config{
		Dir: filepath.Join(f.Dir, replicaFolder), Cluster: id.Cluster, Key: folder.Key(), HasJoined: id.Formed,
		OnRepair: func(damage error) { _ = recordRepair(f.Dir, time.Now(), damage) }, // it is only displayed
	}, err
}

// Group is the Raft group according to the log in one folder.
type Group struct {
	// Self is the id of the folder's server.
	Self    string
	Members []replica.Member
}

// ReadGroup reads the Raft group's membership from the folder of a stopped server. The group is empty if the server has
// not joined yet.
func (f Folder) ReadGroup() (Group, error) {
	id, err := loadIdentity(f.Dir)
	switch {
	case errors.Is(err, errNoIdentity):
		return Group{}, nil
	case err != nil:
		return Group{}, err
	case !id.Formed:
		return Group{Self: id.Server.String()}, nil
	}
	cfg, err := f.replicaOf(id)
	if err != nil {
		return Group{}, err
	}
	s, err := replica.Describe(cfg)
	return Group{Self: id.Server.String(), Members: s.Members}, err
}

// Inspect calls look with the metadata in the folder of a server that does not run, as a recovery would find it.
func (f Folder) Inspect(look func(state.Reader) error) error {
	id, err := loadIdentity(f.Dir)
	if err != nil {
		return err
	}
	if !id.Formed {
		return protocol.Errorf(protocol.PreconditionFailed, "the metaserver in %s is still joining or recovering", f.Dir)
	}
	cfg, err := f.replicaOf(id)
	if err != nil {
		return err
	}
	return replica.Inspect(cfg, filepath.Join(f.Dir, inspectedFolder), look)
}

// Certificate returns the files of the certificate that the metaserver keeps in its folder, if the cluster has its own
// authority.
func (f Folder) Certificate() (trust.Files, error) {
	folder, err := atrest.OpenFolder(atrest.Dir(f.Dir), f.Keys)
	return join.SealedNames(filepath.Join(f.Dir, join.FileName), folder.Key()), err
}

// EncodeSecrets returns a spare copy of the cluster's secrets in plaintext, or nil if they must not be copied.
func (f Folder) EncodeSecrets() ([]byte, error) {
	folder, err := atrest.OpenFolder(atrest.Dir(f.Dir), f.Keys)
	if err != nil {
		return nil, err
	}
	return credentials.Folder{Dir: f.Dir, Key: folder.Key()}.EncodeSpare()
}

// IssueAdmin returns a certificate of the role admin from the authority in the folder. It is valid for an hour.
func (f Folder) IssueAdmin() (*join.File, error) {
	folder, err := atrest.OpenFolder(atrest.Dir(f.Dir), f.Keys)
	if err != nil {
		return nil, err
	}
	return credentials.IssueAdmin(credentials.Folder{Dir: f.Dir, Key: folder.Key()})
}
