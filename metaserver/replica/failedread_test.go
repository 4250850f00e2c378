package replica

import (
	"errors"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// unreadableTable fails each read with errno.
type unreadableTable struct {
	diskTable
	errno syscall.Errno
}

func (u unreadableTable) View() state.View                 { return u }
func (unreadableTable) Close() error                       { return nil }
func (u unreadableTable) Get([]byte) ([]byte, bool, error) { return nil, false, u.errno }

func (u unreadableTable) Scan(_, _ []byte, _ func(key, value []byte) bool) error { return u.errno }

func TestAFailedReadSendsTheClientElsewhere(t *testing.T) {
	for name, c := range map[string]struct {
		voters int
		errno  syscall.Errno
		kind   protocol.Kind
		ends   bool
	}{
		"a dead disk":         {3, syscall.EIO, protocol.UnknownOutcome, true},
		"too many open files": {3, syscall.EMFILE, protocol.UnknownOutcome, false},
		"no other member":     {1, syscall.EIO, protocol.Internal, false},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGroup(t, c.voters, nil)
			g.put("key", "value")
			leader := g.leader()
			v, err := newStates(&generation{table: unreadableTable{errno: c.errno}}, leader.states.onFailedRead).view()
			if err != nil {
				t.Fatal(err)
			}
			defer v.Close()
			_, ofLookup := readKey(v, "key")
			for _, err := range []error{ofLookup, v.Scan(nil, nil, nil)} {
				if protocol.KindOf(err) != c.kind || !errors.Is(err, c.errno) {
					t.Errorf("the read gives %v", err)
				}
			}
			if err := leader.checkHealthy(); (err != nil) != c.ends {
				t.Fatalf("the leader's failure is %v", err)
			}
			if c.ends && !errors.Is(<-leader.fatal, c.errno) {
				t.Error("OnFatal was not told the cause")
			}
		})
	}
}
