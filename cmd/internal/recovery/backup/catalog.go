package backup

import (
	"path"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// A table file is stored as the object "table/FILE-ID/VERSION". The version makes the name unique.
	tablePrefix = "table/"
	// The empty object retiredPrefix+NAME says that no later backup may use the object NAME.
	retiredPrefix = "retired/"
	// hashMetadata is the key of the user metadata that has the file's hash in the stream.
	hashMetadata = "hash"
	// memberMetadata is the key of the user metadata that has the id of the member which the file is from.
	memberMetadata = "member"
)

// storedTable is the object of a table file.
type storedTable struct {
	name    string
	version protocol.Version
	hash    protocol.Hash
	member  string
	blocks  *pb.Blocks
}

// catalog is what the reserved bucket has at one moment.
type catalog struct {
	tables []storedTable
	// others has the versions of all other objects.
	others map[string]protocol.Version
	// blocks has their blocks.
	blocks map[string]*pb.Blocks
}

func readCatalog(r state.Reader) (catalog, error) {
	c := catalog{others: map[string]protocol.Version{}, blocks: map[string]*pb.Blocks{}}
	err := state.ScanBackupObjects(r, func(name string, o *record.Object) error {
		if !strings.HasPrefix(name, tablePrefix) {
			c.others[name], c.blocks[name] = state.VersionFromPB(o.GetVersion()), o.GetBlocks()
			return nil
		}
		t := storedTable{name: name, version: state.VersionFromPB(o.GetVersion()), blocks: o.GetBlocks()}
		for _, m := range o.GetUserMetadata() {
			switch m.GetKey() {
			case hashMetadata:
				t.hash, _ = protocol.ParseHash(m.GetValue()) // Without a hash, the file is stored again.
			case memberMetadata:
				t.member = m.GetValue()
			}
		}
		c.tables = append(c.tables, t)
		return nil
	})
	return c, err
}

func (c catalog) isRetired(t storedTable) bool {
	_, found := c.others[retiredPrefix+t.name]
	return found
}

// listCurrent returns the table files that are not retired: those of the last backup, or of an interrupted later one.
func (c catalog) listCurrent() []storedTable {
	return slices.DeleteFunc(slices.Clone(c.tables), c.isRetired)
}

// findSource returns the member that the newest table file is from, and the size of all current ones. The member is
// empty if there is no such file, or release 0.7 has stored it.
func (c catalog) findSource() (member string, size uint64) {
	var newest protocol.Version
	for _, t := range c.listCurrent() {
		if newest.Less(t.version) {
			newest, member = t.version, t.member
		}
		for _, plain := range t.blocks.GetPlainSizes() {
			size += uint64(plain)
		}
	}
	return member, size
}

// listNewestBlocks returns the blocks that the next backup may share with the one in this slot.
func (c catalog) listNewestBlocks(slot int) (blocks []protocol.ManifestBlock) {
	for _, t := range c.listCurrent() {
		blocks = append(blocks, listBlocks(t.blocks)...)
	}
	for _, name := range slotNames(slot) {
		blocks = append(blocks, listBlocks(c.blocks[name])...)
	}
	return blocks
}

// mayBeUsed reports whether a backup in some slot may need t. A backup chooses its table files after it has stored its
// head, and has stored them all before its tail. A backup without a head has the old format.
func (c catalog) mayBeUsed(t storedTable) bool {
	retired, isRetired := c.others[retiredPrefix+t.name]
	for slot := range protocol.BackupSlots {
		head, hasHead := c.others[headName(slot)]
		tail, hasTail := c.others[objectName(slot)]
		wasRetiredBefore := isRetired && retired.Less(head)
		wasStoredAfter := hasTail && tail.Less(t.version)
		if hasHead && !wasRetiredBefore && !wasStoredAfter {
			return true
		}
	}
	return false
}

// findReusable returns the objects that a new backup may use, by their names without the version. Their blocks have as
// many copies as a put would require.
func (c catalog) findReusable(r state.Reader) (map[string]storedTable, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return nil, err
	}
	reusable, mustCheck := map[string]storedTable{}, mayLackCopies(cluster)
	for _, t := range c.tables {
		if c.isRetired(t) || t.hash.IsZero() {
			continue
		}
		if mustCheck {
			ans, err := state.Prepare(r, &pb.PrepareRequest{Bucket: protocol.BackupBucket, Hashes: t.blocks.GetHashes()})
			if err != nil {
				return nil, err
			}
			if slices.Contains(ans.GetLive(), false) {
				continue
			}
		}
		reusable[path.Dir(t.name)] = t
	}
	return reusable, nil
}

// mayLackCopies reports whether any block may have fewer trusted copies than the quorum. If not, no record has to be read.
func mayLackCopies(c *record.Cluster) bool {
	byCopies := c.GetCounters().GetReferencedByCopies()
	tooFew := byCopies[:min(len(byCopies), max(int(c.GetSettings().GetQuorum()), 1))]
	return len(c.GetSuspects()) > 0 || slices.ContainsFunc(tooFew, func(blocks uint64) bool { return blocks > 0 })
}

// storedSizes has the compressed sizes of blocks, by the start of their hashes. An object does not know that of a block
// that was stored before it.
type storedSizes map[[8]byte]uint32

// measureBackups returns the size of the blocks in the reserved bucket. Each counts once. It reads only the records of
// blocks that its last call has not seen.
func (k *keeper) measureBackups(r state.Reader) (plain, stored uint64, err error) {
	seen := storedSizes{}
	err = state.ScanBackupObjects(r, func(_ string, o *record.Object) error {
		for _, b := range listBlocks(o.GetBlocks()) {
			short := [8]byte(b.Hash[:])
			if _, isCounted := seen[short]; isCounted {
				continue
			}
			size, isKnown := k.sizes[short]
			if !isKnown {
				row, _, err := state.BlockRow(r, b.Hash)
				if err != nil {
					return err
				}
				size = row.GetStoredSize()
			}
			seen[short] = size
			plain += uint64(b.Size)
			stored += uint64(size)
		}
		return nil
	})
	k.sizes = seen
	return plain, stored, err
}

func listBlocks(b *pb.Blocks) (blocks []protocol.ManifestBlock) {
	for i, size := range b.GetPlainSizes() {
		blocks = append(blocks, protocol.ManifestBlock{Hash: protocol.Hash(b.GetHashes()[i*protocol.HashSize:]), Size: size})
	}
	return blocks
}
