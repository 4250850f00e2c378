package state

import (
	"cmp"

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
