package schedule

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Section lists the counted copies of each node in the range of hashes (From, To]. With it, the records are
// read once for the inventories of all nodes. It only says which records to look at: every decision uses the
// present record. A Section does not change, so it is safe for concurrent use.
type Section struct {
	From, To protocol.Hash
	// counted[n] has the hashes of node n, sorted.
	counted [][]protocol.Hash
}

// maxSectionCopies bounds the size of a section. It takes 32 bytes for each.
const maxSectionCopies = 1 << 18

// SectionSize returns the number of copies in a section that has perNode of them for the average node. shared
// is false if all records fit into one, so that nothing is gained by sharing it.
func SectionSize(c *record.Cluster, nodes []*record.Node, perNode int) (copies int, shared bool) {
	holders := 0
	for _, n := range nodes {
		if state.IsMember(n) && n.Copies > 0 {
			holders++
		}
	}
	copies = min(max(holders, 1)*perNode, maxSectionCopies)
	return copies, c.GetCounters().GetCountedCopies() > uint64(copies)
}

// ReadSection reads the records above from, until they count this many copies. A record without one counts as one.
func ReadSection(r state.Reader, from protocol.Hash, copies int) (*Section, error) {
	s := &Section{From: from, To: LastHash()}
	return s, state.ScanBlocks(r, from, copies, func(h protocol.Hash, b *record.Block) bool {
		for _, c := range b.Copies {
			for len(s.counted) <= int(c.Node) {
				s.counted = append(s.counted, nil)
			}
			s.counted[c.Node] = append(s.counted[c.Node], h)
		}
		if copies -= max(len(b.Copies), 1); copies <= 0 {
			s.To = h
		}
		return copies > 0
	})
}

// CompareInventory is the function of that name, but does not scan the records. It compares no hash above To,
// and from must not be below From.
//
// It misses a copy that was counted after the section was read, just as a scan misses one that is counted
// after it has passed. So the section must have been read after the node's inventory began.
func (s *Section) CompareInventory(r state.Reader, obs Observation, node protocol.NodeID, page *pb.InventoryPage, from, to protocol.Hash) (Walk, error) {
	if s.To.Compare(to) < 0 {
		to = s.To
	}
	return compareInventory(r, obs, node, page, from, func(w *walker) error { return s.findMissingCopies(w, page.GetItems(), from, to) })
}

// findMissingCopies is walker.findMissingCopies for the copies that the section lists.
func (s *Section) findMissingCopies(w *walker, items []*pb.InventoryItem, from, to protocol.Hash) error {
	w.out.Upto = to
	if int(w.node) >= len(s.counted) {
		return nil
	}
	counted := s.counted[w.node]
	first, found := slices.BinarySearchFunc(counted, from, protocol.Hash.Compare)
	if found {
		first++
	}
	for i, h := range counted[first:] {
		if h.Compare(to) > 0 {
			break
		}
		if _, listed := slices.BinarySearchFunc(items, h[:], compareItem); !listed {
			b, exists, err := state.BlockRow(w.r, h)
			if err != nil {
				return err
			}
			if exists {
				w.verifyOrRecopy(h, b)
			}
		}
		if i+1 == maxWalkBlocks {
			w.out.Upto = h
			break
		}
	}
	return nil
}

func compareItem(item *pb.InventoryItem, hash []byte) int { return bytes.Compare(item.GetHash(), hash) }
