package logstore

import (
	"encoding/binary"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/security/atrest"
)

const entryPurpose = "log entry"

// encrypted is a disk that encrypts the data of each entry, in either kind of log. An entry's index, term and type stay
// readable, and are authenticated. The current term, the vote and the identity have only numbers and ids, and stay
// unencrypted.
type encrypted struct {
	disk
	key *atrest.Key
}

// encrypt wraps d so that it encrypts log entries with key. It returns d itself if key is nil.
func encrypt(d disk, key *atrest.Key) disk {
	if key == nil {
		return d
	}
	return encrypted{d, key}
}

// authenticated returns a log entry's AEAD associated data: index uint64 │ term uint64 │ type uint8 │ extensions, big
// endian.
func authenticated(l *raft.Log) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 17+len(l.Extensions)), l.Index)
	return append(append(binary.BigEndian.AppendUint64(b, l.Term), byte(l.Type)), l.Extensions...)
}

func (e encrypted) GetLog(index uint64, out *raft.Log) error {
	var l raft.Log
	if err := e.disk.GetLog(index, &l); err != nil {
		return err
	}
	data, err := e.key.Open(nil, entryPurpose, l.Data, authenticated(&l))
	if err != nil {
		return err
	}
	l.Data = data
	*out = l
	return nil
}

func (e encrypted) StoreLog(l *raft.Log) error { return e.StoreLogs([]*raft.Log{l}) }

// StoreLogs encrypts copies of the entries, because raft sends and applies the originals concurrently.
func (e encrypted) StoreLogs(logs []*raft.Log) error {
	copies := make([]*raft.Log, len(logs))
	for i, l := range logs {
		copies[i] = new(*l)
		copies[i].Data = e.key.Seal(nil, entryPurpose, l.Data, authenticated(l))
	}
	return e.disk.StoreLogs(copies)
}
