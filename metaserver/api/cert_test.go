package api

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// revokedRows is a state with the row of the cluster and the ids of revoked certificates.
type revokedRows struct {
	cluster *record.Cluster
	ids     []protocol.ID
}

func (r revokedRows) Get([]byte) ([]byte, bool, error) {
	row, err := r.cluster.MarshalVT()
	return row, true, err
}

func (r revokedRows) Scan(from, _ []byte, fn func(key, value []byte) bool) error {
	for _, id := range r.ids {
		if !fn(append(from[:1:1], id[:]...), nil) {
			break
		}
	}
	return nil
}

// TestListRevoked: a node gets the whole list after each change, and nothing otherwise. After a restore, a list of the
// same length is another one.
func TestListRevoked(t *testing.T) {
	rows := revokedRows{&record.Cluster{Generation: 1, Revoked: 1}, []protocol.ID{{1}}}
	known := uint64(0)
	ask := func(want int) {
		t.Helper()
		ans, err := listRevoked(rows, known)
		if err != nil || len(ans.GetRevoked()) != want*len(protocol.ID{}) {
			t.Errorf("%d bytes instead of %d ids: %v", len(ans.GetRevoked()), want, err)
		}
		known = ans.GetRevokedMark()
	}
	ask(1)
	ask(0)
	rows.cluster.Revoked, rows.ids = 2, append(rows.ids, protocol.ID{2})
	ask(2)
	ask(0)
	rows.cluster.Generation = 2
	ask(2)
	rows.cluster.RevokedForgotten, rows.ids[0] = 1, protocol.ID{3} // one has taken the place of another
	ask(2)
}

// BenchmarkListRevoked measures what a node costs that does not have the longest list, and one that has it.
func BenchmarkListRevoked(b *testing.B) {
	rows := revokedRows{&record.Cluster{Generation: 1, Revoked: protocol.MaxRevoked}, make([]protocol.ID, protocol.MaxRevoked)}
	for _, known := range []uint64{0, 1<<32 | protocol.MaxRevoked} {
		b.Run(fmt.Sprint("known=", known != 0), func(b *testing.B) {
			for b.Loop() {
				if _, err := listRevoked(rows, known); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
