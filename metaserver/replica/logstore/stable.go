package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/protocol"
)

// The keys of raft itself (hashicorp/raft raft.go) and those of this package.
const (
	keyCurrentTerm  = "CurrentTerm"
	keyLastVoteTerm = "LastVoteTerm"
	keyLastVoteCand = "LastVoteCand"
	keyVote         = "AshlarVote"
	keyIdentity     = "AshlarIdentity"
)

// storedKeys are the keys that a database can have, apart from keySegments. A migration copies only these.
var storedKeys = []string{keyIdentity, keyCurrentTerm, keyVote}

// vote is the last vote. On disk it is:
//
//	term uint64 │ candidate      (big endian)
type vote struct {
	term      uint64
	candidate []byte
	// pending is the term of a vote whose candidate was not saved yet; 0 if there is none.
	pending uint64
}

func (v vote) encode() []byte {
	return append(binary.BigEndian.AppendUint64(nil, v.term), v.candidate...)
}

func (s *Store) loadVote() error {
	term, err := s.GetUint64([]byte(keyCurrentTerm))
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return err
	}
	s.term = term
	b, err := s.disk.Get([]byte(keyVote))
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(b) < 8 {
		return fmt.Errorf("raft log: the saved vote has an invalid length of %d bytes", len(b))
	}
	s.vote = vote{term: binary.BigEndian.Uint64(b), candidate: b[8:]}
	return nil
}

// Set saves a value durably. For the candidate of a vote, it also saves the vote's term in the same write, so that a
// crash cannot separate them.
func (s *Store) Set(key, val []byte) error {
	defer s.beginWrite()()
	if err := s.checkHealthy(); err != nil {
		return err
	}
	if string(key) == keyLastVoteCand {
		return s.saveVote(val)
	}
	if err := s.disk.Set(key, val); err != nil {
		return s.fail("save "+string(key), err)
	}
	return nil
}

func (s *Store) saveVote(candidate []byte) error {
	s.mu.RLock()
	v := vote{term: s.vote.pending, candidate: append([]byte(nil), candidate...)}
	s.mu.RUnlock()
	if v.term == 0 {
		return s.fail("save vote", fmt.Errorf("%w: a candidate without a term", errBroken))
	}
	if err := s.disk.Set([]byte(keyVote), v.encode()); err != nil {
		return s.fail("save vote", err)
	}
	s.mu.Lock()
	s.vote = v
	s.mu.Unlock()
	return nil
}

// Get reads a value. If there is none, the error has the text "not found", by which raft
// recognizes it.
func (s *Store) Get(key []byte) ([]byte, error) {
	if err := s.checkHealthy(); err != nil {
		return nil, err
	}
	if string(key) == keyLastVoteCand {
		s.mu.RLock()
		defer s.mu.RUnlock()
		if s.vote.term == 0 {
			return nil, raftboltdb.ErrKeyNotFound
		}
		return s.vote.candidate, nil
	}
	b, err := s.disk.Get(key)
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil, s.fail("read "+string(key), err)
	}
	return b, err
}

// SetUint64 saves a number durably. The term of a vote is only remembered, and saved with
// the candidate.
func (s *Store) SetUint64(key []byte, val uint64) error {
	switch string(key) {
	case keyLastVoteTerm:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.vote.pending = val
		return nil
	case keyCurrentTerm:
		return s.setTerm(val)
	default:
		return s.Set(key, binary.BigEndian.AppendUint64(nil, val))
	}
}

// setTerm saves term unless it is already saved: raft saves the same term again at every role change. If the save
// fails, setTerm blocks until ReleaseCallers and then returns nil, because raft would panic on an error. That is safe,
// since raft can no longer reach any peer by then.
func (s *Store) setTerm(term uint64) error {
	if term <= s.Term() && s.checkHealthy() == nil {
		return nil
	}
	if err := s.Set([]byte(keyCurrentTerm), binary.BigEndian.AppendUint64(nil, term)); err != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.term = max(s.term, term)
	return nil
}

// Term returns the highest term that was ever saved. This member has voted in none above
// it.
func (s *Store) Term() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.term
}

// BeginBootstrap must be called before raft's bootstrap, and the returned end after it. Raft saves the first term and
// then the first entry, and refuses to bootstrap a store that has a term. So a crash between the two would block the
// bootstrap forever. Until end is called, the term of such a store reads as absent. That is safe, because the member
// has neither acknowledged an entry nor cast a vote.
func (s *Store) BeginBootstrap() (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beginning = s.last == 0 && s.snapshot.index == 0 && s.vote.term == 0 && s.vote.pending == 0 && s.term == 1
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.beginning = false
	}
}

// GetUint64 reads a number.
func (s *Store) GetUint64(key []byte) (uint64, error) {
	if string(key) == keyCurrentTerm {
		s.mu.RLock()
		beginning := s.beginning
		s.mu.RUnlock()
		if beginning {
			return 0, raftboltdb.ErrKeyNotFound
		}
	}
	if string(key) == keyLastVoteTerm {
		s.mu.RLock()
		defer s.mu.RUnlock()
		if s.vote.term == 0 {
			return 0, raftboltdb.ErrKeyNotFound
		}
		return s.vote.term, nil
	}
	b, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, s.fail("read "+string(key), fmt.Errorf("a stored number has an invalid length of %d bytes", len(b)))
	}
	return binary.BigEndian.Uint64(b), nil
}

// identityFormat is the layout of the identity:
//
//	format uint8, 1 │ cluster 16 bytes │ member id
const identityFormat = 1

// Identity returns the cluster and member that the log belongs to; both are zero in a new
// file.
func (s *Store) Identity() (cluster protocol.ID, id string, err error) {
	b, err := s.disk.Get([]byte(keyIdentity))
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return protocol.ID{}, "", nil
	}
	if err != nil {
		return protocol.ID{}, "", err
	}
	if len(b) < 17 || b[0] != identityFormat {
		return protocol.ID{}, "", metadamage.New(metadamage.Identity, s.cfg.Path, errors.New("its format is invalid"))
	}
	return protocol.ID(b[1:17]), string(b[17:]), nil
}

// EnsureIdentity compares the stored cluster and member ids with the given ones, and stores those that are missing. It
// returns WrongCluster for a different cluster, and InvalidArgument for a different member. A zero cluster is not
// compared.
func (s *Store) EnsureIdentity(cluster protocol.ID, id string) error {
	have, haveID, err := s.Identity()
	switch {
	case err != nil:
		return err
	case haveID != "" && haveID != id:
		return protocol.Errorf(protocol.InvalidArgument, "this folder belongs to member %q, not %q; a new member needs an empty folder", haveID, id)
	case !have.IsZero() && !cluster.IsZero() && have != cluster:
		return protocol.Errorf(protocol.WrongCluster, "this folder belongs to cluster %s, not %s", have, cluster)
	case cluster.IsZero():
		cluster = have
	}
	if have == cluster && haveID == id {
		return nil
	}
	b := append([]byte{identityFormat}, cluster[:]...)
	return s.Set([]byte(keyIdentity), append(b, id...))
}
