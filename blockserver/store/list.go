package store

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/protocol"
)

// List returns up to limit copies (1 to protocol.MaxInventoryPage) with hashes above after.
// They are in hash order over all disks, with one item for each hash. If more is true, pass
// next as after to get the next page. A copy that changes while pages are read may be
// missing from them; any other copy is in them. If a directory cannot be read, List returns
// a Disk error and leaves no gap. Missing and retired disks are left out.
func (s *Store) List(ctx context.Context, after protocol.Hash, limit int) (items []Info, next protocol.Hash, more bool, err error) {
	page, err := s.ListPage(ctx, PageRequest{After: after, Limit: limit})
	return page.Items, page.Next, page.More, err
}

// describeBlock returns the inventory item of h. It has no state if h has no file any more.
func (s *Store) describeBlock(h protocol.Hash) Info {
	defer s.lookups.begin(h[1])()
	copies := s.findCopies(h)
	for i := range copies {
		if c := &copies[i]; c.err == nil {
			return c.info(h)
		}
	}
	for i := range copies {
		return Info{Hash: h, Disk: copies[i].disk.number.Load(), State: Unreadable}
	}
	item := Info{Hash: h}
	for _, d := range s.disks {
		if d.retired.Load() {
			continue
		}
		if v, found := d.findQuarantined(h); found && (item.State == 0 || item.Version.Less(v)) {
			item = Info{Hash: h, Version: v, Disk: d.number.Load(), State: Quarantined}
		}
	}
	return item
}

// listLeaves returns the first two bytes of the hashes that begin with top and have a leaf folder
// on some disk, or a copy in quarantine. Those copies are in bad.
func (s *Store) listLeaves(top byte, bad map[uint16][]protocol.Hash) ([]uint16, error) {
	set := map[uint16]bool{}
	for _, d := range s.disks {
		if d.retired.Load() {
			continue
		}
		list := d.listFolders
		if d.names != nil {
			list = d.listHiddenLeaves
		}
		leaves, err := list(top)
		if err != nil {
			return nil, err
		}
		for _, leaf := range leaves {
			set[leaf] = true
		}
	}
	for leaf := range bad {
		if byte(leaf>>8) == top {
			set[leaf] = true
		}
	}
	return slices.Sorted(maps.Keys(set)), nil
}

// parseLeafEntry returns the second byte of the hashes in a leaf folder, from the folder's
// entry in its parent. It returns false for an entry that is not a folder of blocks.
func parseLeafEntry(e durable.Entry) (second byte, ok bool) {
	b, err := hex.DecodeString(e.Name)
	if err != nil || len(b) != 1 || !e.Type.IsDir() {
		return 0, false
	}
	return b[0], true
}

// leafDigits returns the four digits of a leaf folder.
func leafDigits(folder uint16) string {
	return hex.EncodeToString([]byte{byte(folder >> 8), byte(folder)})
}

// listLeafHashes returns the hashes of one leaf folder on all disks, in order. It reads several disks in parallel.
func (s *Store) listLeafHashes(leaf uint16, bad map[uint16][]protocol.Hash, atOnce int) ([]protocol.Hash, error) {
	defer s.lookups.begin(byte(leaf))()
	found, errs := make([][]protocol.Hash, len(s.disks)), make([]error, len(s.disks))
	runInOrder(len(s.disks), atOnce, func(i int) bool {
		if d := s.disks[i]; !d.retired.Load() {
			found[i], errs[i] = d.listLeafHashes(leafDigits(d.names.Folder(leaf)), byName)
		}
		return errs[i] == nil
	})
	all := append(slices.Concat(found...), bad[leaf]...)
	slices.SortFunc(all, protocol.Hash.Compare)
	return slices.Compact(all), cmp.Or(errs...)
}

// fileOrder is the order in which a folder's files are listed.
type fileOrder bool

const (
	byName  fileOrder = false
	byInode fileOrder = true
)

// listLeafHashes returns the hashes in the leaf folder with these four digits; none if the
// folder is absent. It skips files that do not belong there.
func (d *disk) listLeafHashes(leaf string, order fileOrder) ([]protocol.Hash, error) {
	dir := leafPath(leaf)
	entries, err := d.fs.ReadDir(dir)
	if durable.IsAbsent(err) {
		return nil, nil
	}
	if err != nil {
		return nil, d.wrapError("list "+dir, err)
	}
	if order == byInode {
		slices.SortStableFunc(entries, func(a, b durable.Entry) int { return cmp.Compare(a.Inode, b.Inode) })
	}
	hashes := make([]protocol.Hash, 0, len(entries))
	for _, e := range entries {
		if systemfile.Is(e.Name) {
			continue
		}
		h, err := protocol.ParseHash(e.Name)
		if h = d.names.Decrypt(h); err != nil || d.leafOf(h) != leaf {
			d.log.Warn("foreign file among the blocks; it is ignored, so move it out of the data folder",
				"path", d.path, "name", protocol.Quote(dir+"/"+e.Name))
			continue
		}
		hashes = append(hashes, h)
	}
	return hashes, nil
}

// quarantinedAfter returns the hashes above after that have a copy in quarantine, by the
// first two bytes.
func (s *Store) quarantinedAfter(after protocol.Hash) map[uint16][]protocol.Hash {
	bad := map[uint16][]protocol.Hash{}
	for _, d := range s.disks {
		if d.retired.Load() {
			continue
		}
		d.mu.Lock()
		for h := range d.quarantined {
			if after.Compare(h) < 0 {
				leaf := leafNumber(h)
				bad[leaf] = append(bad[leaf], h)
			}
		}
		d.mu.Unlock()
	}
	return bad
}
