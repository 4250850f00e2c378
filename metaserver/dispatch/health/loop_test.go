package health

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A commit may give the node a copy after the leader has looked. Answers makes the log refuse the removal then.
func TestTheLogChecksThatAnAbandonedNodeIsEmpty(t *testing.T) {
	for name, c := range map[string]struct {
		settings  *record.Settings
		isChecked bool
	}{
		"the other nodes suffice":  {&record.Settings{Redundancy: 1, Quorum: 1}, true},
		"the cluster is too small": {&record.Settings{Redundancy: 3, Quorum: 2}, false},
	} {
		rows := table.NewMemory()
		m, err := state.Open(rows)
		if err != nil {
			t.Fatal(err)
		}
		index := uint64(0)
		apply := func(commands ...*record.Command) {
			data, err := (&record.Entry{Commands: commands}).MarshalVT()
			if err != nil {
				t.Fatal(err)
			}
			index++
			if res, err := m.Apply(index, 1, data); err != nil || res[0].Kind != 0 {
				t.Fatal(res, err)
			}
		}
		id := func(b byte) []byte { return append(make([]byte, 15), b) }
		apply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{Cluster: id(9), Settings: c.settings}}})
		for _, node := range []byte{1, 2} {
			q := &pb.RegisterRequest{Identity: id(node), Start: id(node), Address: "a:1", Disks: []*pb.DiskInfo{{Disk: id(node)}}}
			apply(&record.Command{Body: &record.Command_Register{Register: q}})
		}
		l := New(Config{See: func(id protocol.NodeID) Sight { return []Sight{silent(time.Second), answers}[id-1] }})
		var remove *record.RemoveNode
		for remove == nil {
			commands, err := l.planCommands(rows.View())
			if err != nil || len(commands) != 1 {
				t.Fatal(name, commands, err)
			}
			apply(commands...)
			remove = commands[0].GetRemoveNode()
		}
		if remove.Node != 1 || remove.Answers != c.isChecked {
			t.Errorf("%s: %v", name, remove)
		}
	}
}
