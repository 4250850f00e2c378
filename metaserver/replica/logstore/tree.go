package logstore

import (
	"bytes"
	"encoding/binary"
	"hash/fnv"
	"io"
	"slices"

	"github.com/ashlar/ashlar/protocol"
)

// bbolt trusts its pages. A damaged one can hide the last entries or a vote, make it loop, or make it panic on a
// goroutine of its own, even in its own check. So the tree is checked before bbolt walks it. In the machine's byte order:
//
//	page            id uint64 │ flags uint16 │ count uint16 │ overflow uint32 │ elements │ their keys and values
//	branch element  offset uint32 │ key length uint32 │ page uint64
//	leaf element    flags uint32 │ offset uint32 │ key length uint32 │ value length uint32
//	bucket          root page uint64 │ sequence uint64 │ a leaf page, if the root is 0
//	meta            16 bytes │ bucket │ free list uint64 │ pages uint64 │ transaction uint64 │ FNV-1a uint64
//
// A known hole: a page number may change to that of a free page which still has an earlier version of the same keys.
const (
	pageHeaderSize, elementSize, bucketHeaderSize                   = 16, 16, 16
	branchPage, leafPage, bucketElement                             = 1, 2, 1
	metaRoot, metaPageCount, metaTransaction, metaChecksum, metaEnd = 16, 40, 48, 56, 64
	// maxTreeDepth and maxTreePage are far above what a log reaches.
	maxTreeDepth, maxTreePage = 32, 256 << 20
	// The buckets of raft-boltdb.
	valuesBucket, entriesBucket = "conf", "logs"
)

var native = binary.NativeEndian

type treeCheck struct {
	file            io.ReaderAt
	pageSize, pages uint64
	seen            map[uint64]bool
	// lastKey is the last key so far of each bucket. The root bucket is "".
	lastKey map[string][]byte
}

// checkTree checks a database of size bytes, and returns where its last page ends.
func checkTree(file io.ReaderAt, size int64, pageSize int) (used int64, err error) {
	meta, err := readNewestMeta(file, pageSize)
	if err != nil {
		return 0, err
	}
	c := treeCheck{file: file, pageSize: uint64(pageSize), pages: native.Uint64(meta[metaPageCount:]), seen: map[uint64]bool{}, lastKey: map[string][]byte{}}
	used = int64(c.pages * c.pageSize)
	if used > size {
		return 0, protocol.Errorf(protocol.Corrupt, "the file has %d bytes and should have %d: its end is lost", size, used)
	}
	return used, c.checkPage("", native.Uint64(meta[metaRoot:]), nil, 0)
}

// readNewestMeta fails where bbolt would fall back to the transaction before the last. A crash does not cause that,
// because a meta lies within one sector.
func readNewestMeta(file io.ReaderAt, pageSize int) ([]byte, error) {
	newest, other := make([]byte, metaEnd), make([]byte, metaEnd)
	for i, meta := range [][]byte{newest, other} {
		if _, err := file.ReadAt(meta, int64(i*pageSize+pageHeaderSize)); err != nil {
			return nil, err
		}
	}
	transaction := func(meta []byte) uint64 { return native.Uint64(meta[metaTransaction:]) }
	if !isValidMeta(newest) || isValidMeta(other) && transaction(other) > transaction(newest) {
		newest, other = other, newest
	}
	if isValidMeta(other) {
		return newest, nil
	}
	seemsOlder := transaction(other)+1 == transaction(newest)
	native.PutUint64(other[metaTransaction:], transaction(newest)+1) // the damage may be in that very number
	if !isValidMeta(newest) || !seemsOlder || isValidMeta(other) {
		return nil, protocol.Errorf(protocol.Corrupt, "the checksum of a meta page is wrong, so the last entries or the last vote may be lost")
	}
	return newest, nil
}

func isValidMeta(meta []byte) bool {
	h := fnv.New64a()
	_, _ = h.Write(meta[:metaChecksum])
	return h.Sum64() == native.Uint64(meta[metaChecksum:])
}

func invalidPage(id uint64) error {
	return protocol.Errorf(protocol.Corrupt, "page %d is invalid", id)
}

// checkPage checks a subtree of a bucket. least is its key in the parent page, if it has one.
func (c treeCheck) checkPage(bucket string, id uint64, least []byte, depth int) error {
	if id < metaPages || id >= c.pages || depth > maxTreeDepth {
		return invalidPage(id)
	}
	page := make([]byte, c.pageSize)
	if _, err := c.file.ReadAt(page, int64(id*c.pageSize)); err != nil {
		return err
	}
	overflow := uint64(native.Uint32(page[12:]))
	if native.Uint64(page) != id || id+overflow >= c.pages || overflow*c.pageSize > maxTreePage {
		return invalidPage(id)
	}
	for i := id; i <= id+overflow; i++ {
		if c.seen[i] {
			return invalidPage(i)
		}
		c.seen[i] = true
	}
	page = append(page, make([]byte, overflow*c.pageSize)...)
	if _, err := c.file.ReadAt(page[c.pageSize:], int64((id+1)*c.pageSize)); err != nil {
		return err
	}
	return c.checkElements(bucket, id, page, least, depth)
}

func (c treeCheck) checkElements(bucket string, id uint64, page, least []byte, depth int) error {
	kind, count := native.Uint16(page[8:]), uint64(native.Uint16(page[10:]))
	next := pageHeaderSize + count*elementSize
	hidesElements := count == 0 && (kind == branchPage || len(bytes.TrimLeft(page[pageHeaderSize:], "\x00")) > 0)
	if kind != branchPage && kind != leafPage || next > uint64(len(page)) || hidesElements {
		return invalidPage(id)
	}
	for i := range count {
		at := pageHeaderSize + i*elementSize
		field := func(n uint64) uint64 { return uint64(native.Uint32(page[at+4*n:])) }
		offset, keySize, valueSize := field(1), field(2), field(3)
		if kind == branchPage {
			offset, keySize, valueSize = field(0), field(1), 0
		}
		if at+offset != next || next+keySize+valueSize > uint64(len(page)) {
			return invalidPage(id)
		}
		key, value := page[next:][:keySize], page[next+keySize:][:valueSize]
		next += keySize + valueSize
		if bytes.Compare(key, least) < 0 || bytes.Compare(key, c.lastKey[bucket]) <= 0 || !isKeyOf(bucket, key) {
			return invalidPage(id)
		}
		var err error
		if kind == branchPage {
			err = c.checkPage(bucket, native.Uint64(page[at+8:]), key, depth+1)
		} else {
			err = c.checkValue(bucket, id, field(0), key, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c treeCheck) checkValue(bucket string, id, flags uint64, key, value []byte) error {
	c.lastKey[bucket] = key
	switch {
	case bucket != "" && flags == 0:
		return nil
	case bucket != "" || flags != bucketElement:
	case len(value) == bucketHeaderSize:
		return c.checkPage(string(key), native.Uint64(value), nil, 0)
	case len(value) >= bucketHeaderSize+pageHeaderSize && native.Uint64(value) == 0:
		return c.checkElements(string(key), id, value[bucketHeaderSize:], nil, 0)
	}
	return invalidPage(id)
}

// isKeyOf rejects unknown names, because a changed name would make its value read as absent.
func isKeyOf(bucket string, key []byte) bool {
	switch name := string(key); bucket {
	case entriesBucket:
		return len(key) == 8
	case valuesBucket:
		return name == keySegments || slices.Contains(storedKeys, name)
	default:
		return name == valuesBucket || name == entriesBucket
	}
}
