package table

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// No listing scans the content of small objects, so none would find its deleted rows.
func TestDeletedInlineContentIsCompacted(t *testing.T) {
	const rows, size = 4 * maxDeadRows, 1000
	p := openForDeletes(t, PebbleConfig{Dir: "db", FS: vfs.NewMem()})
	p.deletes.gap = 10 * time.Millisecond
	var puts, deletes []state.Mutation
	for i := range uint64(rows) {
		key := protocol.Version{Generation: 1, Counter: i}.AppendBinary([]byte{'~'})
		puts = append(puts, state.Mutation{Key: key, Value: securerandom.Bytes(size)})
		if i%4 != 0 {
			deletes = append(deletes, state.Mutation{Key: key, Delete: true})
		}
	}
	for _, batch := range [][]state.Mutation{puts, deletes} {
		if err := p.Write(batch); err != nil {
			t.Fatal(err)
		}
		if err := p.db.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(t, "the table has shrunk", func() bool { return p.db.Metrics().Total().TablesSize < rows*size/2 })
}
