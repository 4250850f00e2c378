package state_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// BenchmarkCommit commits objects in a session. Each has one new block with the claims of
// three nodes. batch is the number of commands in an entry.
func BenchmarkCommit(b *testing.B) {
	for _, batch := range []int{1, 16, 64} {
		b.Run(fmt.Sprintf("batch=%d", batch), func(b *testing.B) {
			m := newMachine(b)
			m.unchecked = true
			m.bootstrap(3)
			sessions := make([]string, batch)
			for i := range sessions {
				sessions[i] = fmt.Sprintf("session %d", i)
				m.mustApply(openSessionCommand(sessions[i]))
			}
			entries := make([][]byte, 0, b.N/batch+1)
			version := m.Version()
			for n := 0; n < b.N; n += batch {
				var commands []*record.Command
				for i := range batch {
					commands = append(commands, singleBlockCommit(n+i, m.sessionCall(sessions[i], uint64(n/batch+1), uint64(n/batch+1)), version))
				}
				entries = append(entries, encodeEntry(b, commands...))
			}
			m.timeCommits(b, entries, batch)
		})
	}
}

// timeCommits applies entries with so many commits each.
func (m *machine) timeCommits(b *testing.B, entries [][]byte, batch int) {
	b.ReportAllocs()
	b.ResetTimer()
	for _, entry := range entries {
		m.index++
		results, err := m.Apply(m.index, 1, entry)
		if err != nil || results[0].Kind != 0 {
			b.Fatal(err, results)
		}
	}
	b.ReportMetric(float64(len(entries)*batch)/b.Elapsed().Seconds(), "commits/s")
}

// BenchmarkApply commits small objects without blocks to a table on disk, in a few
// sessions. batch is the number of commands in an entry.
func BenchmarkApply(b *testing.B) {
	for _, batch := range []int{1, 16, 64} {
		b.Run(fmt.Sprintf("batch=%d", batch), func(b *testing.B) {
			disk, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(b.TempDir(), "table"), Create: true})
			if err != nil {
				b.Fatal(err)
			}
			defer disk.Close()
			m := newMachineOn(b, disk)
			m.unchecked = true
			m.bootstrapAt(state.FeatureLevel, 3)
			sessions := make([]string, 16)
			for i := range sessions {
				sessions[i] = fmt.Sprintf("session %d", i)
				m.mustApply(openSessionCommand(sessions[i]))
			}
			entries := make([][]byte, 0, b.N/batch+1)
			for n := 0; n < b.N; n += batch {
				var commands []*record.Command
				for i := n; i < n+batch; i++ {
					sequence := uint64(i/len(sessions) + 1)
					commands = append(commands, commitCommand(&pb.CommitRequest{
						Call:   m.sessionCall(sessions[i%len(sessions)], sequence, sequence),
						Bucket: "bench", Name: fmt.Sprintf("some/where/object-%010d", i), Size: 128,
						Digest: make([]byte, 32), Inline: make([]byte, 128),
					}))
				}
				entries = append(entries, encodeEntry(b, commands...))
			}
			m.timeCommits(b, entries, batch)
		})
	}
}

// BenchmarkLookup looks up objects of one block, among 100,000 objects.
func BenchmarkLookup(b *testing.B) {
	disk, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(b.TempDir(), "table"), Create: true})
	if err != nil {
		b.Fatal(err)
	}
	defer disk.Close()
	for name, t := range map[string]state.Table{"memory": table.NewMemory(), "pebble": disk} {
		m := newMachineOn(b, t)
		m.unchecked = true
		m.bootstrap(3)
		m.mustApply(openSessionCommand("s"))
		const objects = 100_000
		for n := range objects {
			m.mustApply(singleBlockCommit(n, m.sessionCall("s", uint64(n+1), uint64(n+1)), m.Version()))
		}
		b.Run(name, func(b *testing.B) {
			view := t.View()
			defer view.Close()
			b.ReportAllocs()
			for n := range b.N {
				q := &pb.LookupRequest{Bucket: "bench", Name: fmt.Sprintf("some/where/object-%010d", n*7919%objects)}
				if answer, err := state.LookupObject(view, q); err != nil || len(answer.Copies) != 3 {
					b.Fatal(err)
				}
			}
		})
	}
}

func singleBlockCommit(n int, call *pb.Call, u protocol.Version) *record.Command {
	return commitCommand(&pb.CommitRequest{
		Call: call, Bucket: "bench", Name: fmt.Sprintf("some/where/object-%010d", n), Size: 100,
		Digest: make([]byte, 32), ContentType: "application/octet-stream",
		Blocks: blocksOf(fmt.Sprint(n)), Claims: claimsOf(1, u, 1, 2, 3),
	})
}

// BenchmarkReclaim measures the whole life of a block, in batches of 100: a commit with two
// claims, the third copy, the deletion of the object, Condemn, Deleted by each of three
// nodes, and Reap. The results are per block.
func BenchmarkReclaim(b *testing.B) {
	const batch = 100
	m := newMachine(b)
	m.unchecked = true
	m.bootstrap(3)
	b.ReportAllocs()
	b.ResetTimer()
	for n := 0; n < b.N; n += batch {
		blocks := manyBlocks(fmt.Sprint(n, " "), batch)
		m.mustApply(commitCommand(blocksRequest(blocks, claimsOf(batch, m.Version(), 1, 2))))
		m.mustApply(&record.Command{Body: &record.Command_Copied{Copied: &pb.ClaimsRequest{Blocks: blocks, Claims: claimsOf(batch, m.Version(), 3)}}})
		r := m.mustApply(&record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: "limits", Items: []*pb.DeleteItem{{Name: "blocks"}}}}})
		m.mustApply(&record.Command{Body: &record.Command_Unreference{Unreference: &record.Unreference{Steps: []*record.UnreferenceStep{{Job: r.Version, Count: batch}}}}})
		condemned := m.mustApply(&record.Command{Body: &record.Command_Condemn{Condemn: &record.Condemn{Hashes: blocks.Hashes}}}).Version
		for node := range uint32(3) {
			q := &record.Deleted{}
			for i := range batch {
				q.Items = append(q.Items, &record.DeletedItem{Order: &record.NodeBlock{Hash: blocks.Hashes[32*i : 32*i+32], Node: node + 1, Version: condemned}})
			}
			m.mustApply(&record.Command{Body: &record.Command_Deleted{Deleted: q}})
		}
		m.mustApply(&record.Command{Body: &record.Command_Reap{Reap: &record.Reap{Upto: condemned, Hashes: blocks.Hashes}}})
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "blocks/s")
}

// BenchmarkCheck checks all invariants of a small state from the random tests.
func BenchmarkCheck(b *testing.B) {
	m := bootstrappedMachine(b, someNodes)
	g := newGenerator(m, rand.New(rand.NewPCG(1, 0)).IntN)
	for range 500 {
		c := g.anyCommand()
		g.learnResult(c, m.applyOne(c))
	}
	b.ResetTimer()
	for range b.N {
		m.check()
	}
}

// BenchmarkSweep measures the steps of a sweep. Most of the blocks are not on their wanted
// nodes. The results are per record.
func BenchmarkSweep(b *testing.B) {
	m := newMachine(b)
	m.unchecked = true
	m.bootstrap(4)
	const page = protocol.MaxBlocksPerPage
	for n := 0; n < max(b.N, page); n += page {
		m.mustApply(commitCommand(blocksRequest(manyBlocks(fmt.Sprint(n, " "), page), claimsOf(page, m.Version(), 1, 2, 3))))
	}
	m.changeLayout()
	b.ReportAllocs()
	b.ResetTimer()
	for {
		if _, s, err := state.RunningSweep(m.table); err != nil || s == nil || s.Walked {
			return
		}
		m.stepSweep(state.MaxBatch)
	}
}
