package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// phaseName returns the word for a phase.
func phaseName(p record.Block_Phase) string {
	switch p {
	case record.Block_LIVE:
		return "live"
	case record.Block_UNREFERENCED:
		return "unreferenced"
	case record.Block_CONDEMNED:
		return "condemned"
	}
	return "none"
}

// BlockInfo answers with one block record and the nodes where the block belongs
// (WantedNodes). The phase is "none" if the block has no record. The floor is fl(h) of
// reclamation.md: claims below it are not believed.
func BlockInfo(r Reader, q *pb.BlockInfoRequest) (*pb.BlockInfoAnswer, error) {
	if _, err := protocol.HashFromBytes(q.Hash); err != nil {
		return nil, err
	}
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	b := &record.Block{}
	if _, err := load(r, keyBlock(q.Hash), b); err != nil {
		return nil, err
	}
	p, err := ReadPlacing(r)
	if err != nil {
		return nil, err
	}
	ans := recordInfo(cluster, q.Hash, b)
	ans.Wanted = p.WantedFor(q.Hash, ans.Redundancy)
	return ans, fillStripes(ans, r, cluster, p, b)
}

func blockCopies(cluster *record.Cluster, held []*record.Held) []*pb.BlockCopy {
	var out []*pb.BlockCopy
	for _, h := range held {
		v := HeldVersion(h)
		out = append(out, &pb.BlockCopy{Node: h.Node, Version: VersionToPB(v), Trusted: !isSuspect(cluster, h.Node, v)})
	}
	return out
}
