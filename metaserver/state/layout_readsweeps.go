package state

import (
	"encoding/binary"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// RunningSweep returns the running sweep and its number, or nil if none runs.
func RunningSweep(r Reader) (number uint64, s *record.Sweep, err error) {
	cluster, err := ClusterRow(r)
	if err != nil || cluster.LastSweep == 0 {
		return 0, nil, err
	}
	s, err = readSweep(r, cluster.LastSweep)
	if err != nil || s.GetState() != record.Sweep_RUNNING {
		return 0, nil, err
	}
	return cluster.LastSweep, s, nil
}

// NumberedSweep is a sweep with its number.
type NumberedSweep struct {
	Number uint64
	*record.Sweep
}

// Sweeps lists the known sweeps, newest first. At most one of them runs.
func Sweeps(r Reader) (out []NumberedSweep, err error) {
	err = scanRows(r, []byte{tableSweeps}, func(key []byte, s *record.Sweep) bool {
		out = append([]NumberedSweep{{binary.BigEndian.Uint64(key[1:]), s}}, out...)
		return true
	})
	return out, err
}
