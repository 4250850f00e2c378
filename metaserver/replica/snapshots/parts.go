package snapshots

import "github.com/ashlar/ashlar/metaserver/replica/bundle"

// Split returns the stream of a snapshot in parts. The caller must keep the snapshot open while it uses them.
func (s *Store) Split(one Snapshot) (*bundle.Parts, error) { return s.filesOf(one).Split(one.header()) }
