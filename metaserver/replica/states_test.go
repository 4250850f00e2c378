package replica

import (
	"errors"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// TestCloseWaitsForRunningReads: the state is closed without an error although the caller's time is over, if the
// running reads end soon.
func TestCloseWaitsForRunningReads(t *testing.T) {
	over := make(chan struct{})
	close(over)
	for range 20 {
		s := &states{closed: true, open: 1, idle: make(chan struct{})}
		go close(s.idle) // the last reader ends
		if err := s.close(over); err != nil {
			t.Fatal(err)
		}
	}
}

// unreadableTable stands for a table on a disk that has just died.
type unreadableTable struct{ diskTable }

func (u unreadableTable) View() state.View               { return u }
func (unreadableTable) Close() error                     { return nil }
func (unreadableTable) Get([]byte) ([]byte, bool, error) { return nil, false, syscall.EIO }

func (unreadableTable) Scan(_, _ []byte, _ func(key, value []byte) bool) error { return syscall.EIO }

func TestAFailedReadSendsTheClientElsewhere(t *testing.T) {
	v, err := newStates(&generation{table: unreadableTable{}}).view()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	_, _, ofGet := v.Get([]byte("key"))
	_, ofClusterRow := state.ClusterRow(v)
	for _, err := range []error{ofGet, ofClusterRow, v.Scan(nil, nil, nil)} {
		if protocol.KindOf(err) != protocol.Unavailable || !errors.Is(err, syscall.EIO) {
			t.Errorf("the read gives %v", err)
		}
	}
}
