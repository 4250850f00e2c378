package state

import (
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A partition table is optimized for one replication factor: it balances the nodes, moves little data and spreads
// copies over zones for that number of copies. Using only the first two of a partition's three nodes would be neither
// balanced nor well spread. So a layout has one table for each replication factor that any bucket has asked for, and
// each block uses the table for its own factor. Each erasure code has a table too, with k+m target nodes per partition.

// packedTableFor returns the table for blocks of this replication factor, packed as in
// Layout.table.
func packedTableFor(l *record.Layout, redundancy uint32) (table []byte, width int) {
	if own := ownTable(l, redundancy); own != nil {
		return own.Table, int(own.Width)
	}
	return l.GetTable(), int(l.GetWidth())
}

// ownTable returns the layout's partition table for a non-default replication factor, or nil if there is none.
func ownTable(l *record.Layout, redundancy uint32) *record.OwnTable {
	for _, own := range l.GetOwn() {
		if own.Redundancy == redundancy {
			return own
		}
	}
	return nil
}

// ownRedundancies lists the non-default replication factors and the erasure codes that need their own partition table,
// in ascending order.
func ownRedundancies(c *record.Cluster) (out []uint32) {
	for r := uint32(1); r <= protocol.MaxRedundancy; r++ {
		if c.AskedRedundancies>>r&1 == 1 && r != c.Settings.GetRedundancy() {
			out = append(out, r)
		}
	}
	for _, use := range c.Codes {
		out = append(out, use.Code)
	}
	return out
}

// computeOwnTable computes the extra table for a replication factor or an erasure code. table is the cluster's new
// table, and main is its input. The new table keeps the fault tolerance of before, and moves as few blocks as possible
// from basis, or else from before. Without either, it stays close to the cluster's table, since buckets share blocks.
func computeOwnTable(
	c *record.Cluster, sites []site, redundancy uint32, before, basis *record.OwnTable, main placement.Input, table placement.Table,
) *record.OwnTable {
	in := main
	in.Redundancy, in.Previous, in.PreviousRedundancy = int(redundancy), table, main.Redundancy
	_, code := SplitRedundancy(redundancy)
	if code != 0 {
		in.Redundancy, in.Spares = code.Pieces(), countStripeSpares(code)
	}
	if before != nil && main.Previous.Width > 0 {
		in.Previous, in.PreviousRedundancy = unpackTable(before.Table, before.Width), in.Redundancy
	}
	in.Goal = placementGoal(c, sites, in, code.Parity())
	if basis != nil && main.Previous.Width > 0 {
		in.Previous, in.PreviousRedundancy = unpackTable(basis.Table, basis.Width), in.Redundancy
	}
	own := placement.Compute(in)
	return &record.OwnTable{Redundancy: redundancy, Width: uint32(own.Width), Table: packTable(own)}
}

// hasOwnTables reports whether the layout has a partition table for exactly those non-default replication factors and
// erasure codes that buckets ask for.
func hasOwnTables(c *record.Cluster, l *record.Layout) bool {
	return slices.EqualFunc(ownRedundancies(c), l.GetOwn(), func(r uint32, own *record.OwnTable) bool { return own.Redundancy == r })
}

// addOwnTable adds the extra table for a bucket's replication factor to the layout. The other
// tables do not change, so the layout keeps its version and no block moves.
func (a *applier) addOwnTable(redundancy uint32) {
	if redundancy == 0 || a.cluster.AskedRedundancies>>redundancy&1 == 1 {
		return
	}
	a.cluster.AskedRedundancies |= 1 << redundancy
	a.insertOwnTable(redundancy)
}

// insertOwnTable adds the partition table for a replication factor or erasure code that was just registered in the
// cluster's row.
func (a *applier) insertOwnTable(redundancy uint32) {
	at, needed := slices.BinarySearch(ownRedundancies(a.cluster), redundancy)
	if !needed {
		return
	}
	l, sites := a.m.layout, sitesOf(a.m.nodes)
	main := placementInput(a.cluster, l, sites, a.cluster.Settings.Redundancy)
	l.Own = slices.Insert(l.Own, at, computeOwnTable(a.cluster, sites, redundancy, nil, nil, main, clusterTable(l)))
	a.store(keyLayout(), l)
}

// digestOf returns a digest of all tables of a layout. Without extra tables it is the
// digest of the cluster's table. Otherwise it is the BLAKE3-256 hash of that digest
// followed by, for each extra table, its replication factor (32 bits, big endian) and its digest.
func digestOf(l *record.Layout) protocol.Hash {
	digest := placement.Digest(clusterTable(l))
	if len(l.Own) == 0 {
		return digest
	}
	plain := digest[:]
	for _, own := range l.Own {
		digest := placement.Digest(unpackTable(own.Table, own.Width))
		plain = append(binary.BigEndian.AppendUint32(plain, own.Redundancy), digest[:]...)
	}
	return protocol.HashOf(plain)
}

// LayoutDigest returns the digest of the current layout's tables, as in a plan and in the
// command ChangeLayout.
func LayoutDigest(r Reader) (protocol.Hash, error) {
	l, err := LayoutRow(r)
	if err != nil {
		return protocol.Hash{}, err
	}
	return digestOf(l), nil
}

// ownTableInfos converts the extra tables to protocol messages. Clients do not need the tables of erasure codes.
func ownTableInfos(l *record.Layout) (out []*pb.LayoutTable) {
	for _, own := range l.Own {
		if own.Redundancy > protocol.MaxRedundancy {
			break
		}
		out = append(out, &pb.LayoutTable{Redundancy: own.Redundancy, Width: own.Width, Table: unpackTable(own.Table, own.Width).Places})
	}
	return out
}

// packTable and unpackTable convert a partition table to and from its stored form, in which each node number is a
// big-endian uint32.
func packTable(t placement.Table) []byte {
	out := make([]byte, 0, len(t.Places)*placeSize)
	for _, node := range t.Places {
		out = binary.BigEndian.AppendUint32(out, node)
	}
	return out
}

func unpackTable(table []byte, width uint32) placement.Table {
	t := placement.Table{Width: int(width), Places: make([]uint32, len(table)/placeSize)}
	for i := range t.Places {
		t.Places[i] = nodeAtPlace(table, i)
	}
	return t
}
