package state

import (
	"bytes"
	"errors"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// HolderNoncurrent is the Kind of a pb.Holder if a noncurrent object version references the block.
const HolderNoncurrent = "noncurrent version"

// HolderSnapshot is the Kind of a pb.Holder if the block is referenced by an object that only snapshots retain.
const HolderSnapshot = "object of a snapshot"

// HolderPage is the result of looking through some rows for references to blocks.
type HolderPage struct {
	Holders []*pb.Holder
	// Scanned is how many rows were read.
	Scanned int
	// Next is the key where the next call continues, or nil if all rows were read.
	Next []byte
}

// FindHolders looks for everything that refers to a block: objects, their noncurrent versions, trashed objects,
// objects of snapshots, uploads, holds and jobs. It reads up to limit rows, beginning at after (nil: at the beginning).
// There is no index for this, since only people ask, about one block at a time. A large
// object is reported page by page, each with the references of that page.
func FindHolders(r Reader, h protocol.Hash, after []byte, limit int) (HolderPage, error) {
	s := &holderScan{r: r, limit: limit, wanted: func(other protocol.Hash) (bool, error) { return other == h, nil }}
	return s.scanTables(after, holderTable{tableHistory, s.addContent}, holderTable{tableSpans, s.addContent},
		holderTable{tableHolds, s.addHold}, holderTable{tableJobs, s.addJob}, holderTable{tableObjects, s.addContent},
		holderTable{tablePages, s.addPage}, holderTable{tableTrash, s.addContent})
}

// FindObjectsWith looks for objects, also in the history and the trash, that have a block for which wanted
// returns true. It reads up to limit rows, beginning at after (nil: at the beginning). The
// References of an object count only such blocks. The pages of a large object do not count
// as rows.
func FindObjectsWith(r Reader, after []byte, limit int, wanted func(protocol.Hash) (bool, error)) (HolderPage, error) {
	return (&holderScan{r: r, limit: limit, wanted: wanted}).scanObjects(after)
}

func (s *holderScan) scanObjects(after []byte) (HolderPage, error) {
	s.withPages = true
	return s.scanTables(after, holderTable{tableHistory, s.addContent}, holderTable{tableSpans, s.addContent},
		holderTable{tableObjects, s.addContent}, holderTable{tableTrash, s.addContent})
}

// holderTable is a table to search, and the function that examines its rows.
type holderTable struct {
	prefix byte
	judge  func(key, value []byte) error
}

// scanTables searches the tables, which must be in the order of their prefixes.
func (s *holderScan) scanTables(after []byte, tables ...holderTable) (HolderPage, error) {
	for _, table := range tables {
		lower := []byte{table.prefix}
		if bytes.Compare(after, lower) > 0 {
			lower = after
		}
		upper := prefixEnd([]byte{table.prefix})
		if bytes.Compare(lower, upper) >= 0 {
			continue
		}
		if err := s.scanTable(lower, upper, table.judge); err != nil || s.out.Next != nil {
			return s.out, err
		}
	}
	return s.out, nil
}

type holderScan struct {
	r     Reader
	limit int
	out   HolderPage
	// wanted selects the blocks to search for. failed is an error from wanted, or from reading an object's block list,
	// and ends the search.
	wanted func(protocol.Hash) (bool, error)
	failed error
	// withPages also searches a large object's block list, which is stored in separate rows (pages), as part of the
	// object.
	withPages bool
	// unreachable counts the unreachable blocks of the object being examined. The function wanted increments it.
	unreachable uint64
}

func (s *holderScan) scanTable(lower, upper []byte, judge func(key, value []byte) error) error {
	var failed error
	err := s.r.Scan(lower, upper, func(key, value []byte) bool {
		if s.out.Scanned >= s.limit {
			s.out.Next = bytes.Clone(key)
			return false
		}
		s.out.Scanned++
		failed = errors.Join(judge(key, value), s.failed)
		return failed == nil
	})
	if err == nil {
		err = failed
	}
	return err
}

// countWanted counts the wanted blocks of a packed list, beginning with block number from.
func (s *holderScan) countWanted(packed []byte, from uint64) (n uint64) {
	for i := int(from); i < len(packed)/protocol.HashSize; i++ {
		wanted, err := s.wanted(protocol.Hash(hashAt(packed, i)))
		if err != nil {
			s.failed = err
		}
		if wanted {
			n++
		}
	}
	return n
}

// countInObject counts the wanted blocks of an object.
func (s *holderScan) countInObject(o *record.Object) uint64 {
	n := s.countWanted(o.GetBlocks().GetHashes(), 0)
	if !s.withPages || len(o.GetUpload()) == 0 {
		return n
	}
	pages := keyInTable(tablePages, o.Upload)
	err := scanRowsBetween(s.r, pages, prefixEnd(pages), func(_ []byte, p *record.UploadPage) bool {
		n += s.countWanted(p.GetBlocks().GetHashes(), 0)
		return s.failed == nil
	})
	s.failed = errors.Join(s.failed, err)
	return n
}

func (s *holderScan) addHolder(h *pb.Holder) {
	if h.UnreachableReferences, s.unreachable = s.unreachable, 0; h.References > 0 {
		s.out.Holders = append(s.out.Holders, h)
	}
}

func (s *holderScan) addHold(key, value []byte) error {
	var h record.Hold
	if err := decode(key, value, &h); err != nil || !hasReferences(&h) {
		return err
	}
	s.addHolder(&pb.Holder{Kind: "hold", Bucket: h.Bucket, Name: h.Name, Version: h.Version, References: s.countWanted(h.Content.GetBlocks().GetHashes(), 0)})
	return nil
}

func (s *holderScan) addJob(key, value []byte) error {
	var j record.Job
	if err := decode(key, value, &j); err != nil {
		return err
	}
	ended, err := protocol.VersionFromBytes(key[1:])
	s.addHolder(&pb.Holder{Kind: "ended object", Version: VersionToPB(ended), References: s.countWanted(j.Blocks.GetHashes(), j.Cursor)})
	return err
}

// addContent adds the object in a row of one of contentTables to the result, if it references a wanted block.
func (s *holderScan) addContent(key, value []byte) error {
	holder, object, err := decodeContentRow(key, value)
	if err != nil || object == nil {
		return err
	}
	holder.References = s.countInObject(object)
	s.addHolder(holder)
	return nil
}

// addPage searches one batch of a staged upload's block list. A match is reported under the upload's id, because no row
// maps an upload to its object.
func (s *holderScan) addPage(key, value []byte) error {
	var p record.UploadPage
	if err := decode(key, value, &p); err != nil {
		return err
	}
	id, err := protocol.IDFromBytes(key[1:17])
	s.addHolder(&pb.Holder{Kind: "upload", Name: id.String(), References: s.countWanted(p.Blocks.GetHashes(), 0)})
	return err
}
