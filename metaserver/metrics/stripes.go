package metrics

import (
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol/pb"
)

func stripeGauges(n *pb.Counters) []gauge {
	degraded, broken := findings.CountDegraded(n)
	return []gauge{
		{"ashlar_meta_coded_blocks", "Blocks in use that rely on a stripe instead of copies.", float64(n.GetCodedBlocks())},
		{"ashlar_meta_coded_stored_bytes", "Compressed size of the coded blocks, counting one copy of each.", float64(n.GetCodedStoredBytes())},
		{"ashlar_meta_code_waiting_blocks", "Blocks that wait for a stripe of their erasure code.", float64(n.GetWaitingBlocks())},
		{
			"ashlar_meta_code_waiting_stored_bytes",
			"Compressed size of the blocks that wait for a stripe, counting one copy of each.", float64(n.GetWaitingStoredBytes()),
		},
		{"ashlar_meta_spent_blocks", "Blocks that no object uses, and that a stripe still keeps.", float64(n.GetSpentBlocks())},
		{"ashlar_meta_spent_stored_bytes", "Compressed size of the spent blocks, counting one copy of each.", float64(n.GetSpentStoredBytes())},
		{"ashlar_meta_parity_stored_bytes", "Size of the parity blocks, counting one copy of each.", float64(n.GetParityStoredBytes())},
		{
			"ashlar_meta_striped_copies_bytes", "Size of all counted copies of coded and spent blocks, and of the parity of stripes that are not forming.",
			float64(n.GetStripedCopiesBytes()),
		},
		{"ashlar_meta_forming_stripes", "Stripes that are being made, or wait for a backup of the metadata.", float64(n.GetFormingStripes())},
		{"ashlar_meta_born_stripes", "Stripes that gateways have written, and whose parity no blockserver has checked yet.", float64(n.GetBornStripes())},
		{"ashlar_meta_sealed_stripes", "Stripes that blocks rely on.", float64(n.GetSealedStripes())},
		{"ashlar_meta_ending_stripes", "Stripes whose blocks get copies again.", float64(n.GetEndingStripes())},
		{
			"ashlar_meta_degraded_stripes",
			"Sealed and ending stripes that have lost shards. Shards on a blockserver that does not respond are not lost yet.", float64(degraded),
		},
		{"ashlar_meta_broken_stripes", "Degraded stripes with too few shards to compute the missing ones.", float64(broken)},
	}
}
