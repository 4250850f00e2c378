package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ScanBackupObjects calls visit for each object in protocol.BackupBucket. The field Blocks has all its blocks, also if
// they came in an upload. Unlike a lookup, it reads no block record.
func ScanBackupObjects(r Reader, visit func(name string, o *record.Object) error) error {
	var failed error
	err := scanRows(r, keyObject(protocol.BackupBucket, ""), func(key []byte, o *record.Object) bool {
		if len(o.Upload) > 0 {
			o.Blocks, failed = readUploadedBlocks(r, o.Upload)
		}
		if failed == nil {
			_, name := splitObjectKey(key)
			failed = visit(name, o)
		}
		return failed == nil
	})
	return cmp.Or(err, failed)
}

func readUploadedBlocks(r Reader, upload []byte) (*pb.Blocks, error) {
	all := &pb.Blocks{}
	return all, scanRows(r, append([]byte{tablePages}, upload...), func(_ []byte, page *record.UploadPage) bool {
		all.Hashes = append(all.Hashes, page.Blocks.GetHashes()...)
		all.PlainSizes = append(all.PlainSizes, page.Blocks.GetPlainSizes()...)
		all.StoredSizes = append(all.StoredSizes, page.Blocks.GetStoredSizes()...)
		return true
	})
}

// FindLostBackupBlocks returns the lost blocks of the objects in protocol.BackupBucket. The value is true if nothing else
// refers to the block. It reads only the cluster's row if the counters rule out any loss.
func FindLostBackupBlocks(r Reader) (map[protocol.Hash]bool, error) {
	return FindBackupBlocks(r, Outage{}, Lost)
}

// FindBackupBlocks is FindLostBackupBlocks for the blocks that are Lost or Unreachable during an outage.
func FindBackupBlocks(r Reader, outage Outage, wanted Fate) (map[protocol.Hash]bool, error) {
	j, err := newDamageJudge(r, outage, nil)
	if err != nil || !MayHaveDamage(j.cluster.GetCounters(), j.countAbsent()) {
		return nil, err
	}
	found, references := map[protocol.Hash]bool{}, map[protocol.Hash]uint64{}
	err = ScanBackupObjects(r, func(_ string, o *record.Object) error {
		for hash := range slices.Chunk(o.GetBlocks().GetHashes(), protocol.HashSize) {
			h := protocol.Hash(hash)
			b, _, err := BlockRow(r, h)
			if err != nil {
				return err
			}
			fate, err := j.judge(b)
			if err != nil {
				return err
			}
			if fate == wanted {
				references[h]++
				found[h] = references[h] >= b.GetRefs()
			}
		}
		return nil
	})
	return found, err
}
