//go:build scenarios

package product

import (
	"crypto/md5"
	"fmt"
	"slices"
)

var cutSteps = []step{
	{name: "cut-by-content", weight: 3, run: cutByContent},
	{name: "cut-fixed", weight: 1, run: cutFixed},
	{name: "compression", weight: 2, run: changeCompression},
	{name: "large-blocks", weight: 3, most: 1, run: putLargeBlocks},
}

const (
	// cutBlockSize keeps an object of blockBytes in one block, where the faults look for it.
	cutBlockSize = 256 << 10
	// shiftedBytes is four blocks of a fixed size, or about ten that are cut by content.
	shiftedBytes = 4*cutBlockSize - 2*inlineBytes
)

// cutByContent stores an object, and then its content with an insertion. The two share most blocks, whatever later steps
// do to one of them.
func cutByContent(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if b == nil {
		return false
	}
	s.run("bucket", "set", b.name, "--cut", "by-content", "--block-size", fmt.Sprint(cutBlockSize))
	content := w.newContent(shiftedBytes)
	for range 2 {
		s.putAndCheckCut(b, content, true)
		content = slices.Insert(content, w.IntN(len(content)), w.newContent(inlineBytes)...)
	}
	return true
}

func cutFixed(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if b == nil {
		return false
	}
	s.run("bucket", "set", b.name, "--cut", "fixed", "--block-size", fmt.Sprint(cutBlockSize))
	s.putAndCheckCut(b, w.newContent(shiftedBytes), false)
	return true
}

// putLargeBlocks stores two incompressible blocks of 4 MiB, which also fill a stripe of 2+1.
func putLargeBlocks(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if b == nil {
		return false
	}
	s.run("bucket", "set", b.name, "--cut", "fixed", "--block-size", "4MiB")
	s.read(request{key: b.owner, method: "GET", path: b.name, query: "versioning"}) // A PUT would use the gateway's cache of buckets.
	name := pick(w, objectNames...)
	s.put(b, name, 8<<20)
	s.checkChanges()
	if n := decode[struct{ Blocks int }](w, s.run("stat", b.path(name))).Blocks; n != 2 {
		w.fail("%q has %d blocks, want 2 of 4 MiB", b.path(name), n)
	}
	return true
}

// changeCompression stores compressible content that other buckets may have at another level.
func changeCompression(w *world) bool {
	s, b := w.active, w.pickBucket(anyBucket)
	if b == nil {
		return false
	}
	level := pick(w, "off", "fast", "better")
	s.run("bucket", "set", b.name, "--compression", level, "--cut", "fixed", "--block-size", fmt.Sprint(cutBlockSize))
	var content []byte
	for line := w.IntN(3); len(content) < shiftedBytes; line++ {
		content = fmt.Appendf(content, "the checksum of line %d is %x\n", line, md5.Sum(fmt.Append(nil, line)))
	}
	s.putAndCheckCut(b, content[:shiftedBytes], false)
	return true
}

// putAndCheckCut stores content, which must be cut in this way.
func (s *site) putAndCheckCut(b *bucket, content []byte, byContent bool) {
	s.read(request{key: b.owner, method: "GET", path: b.name, query: "versioning"}) // A PUT would use the gateway's cache of buckets.
	name := pick(s.w, objectNames...)
	f, q := s.w.newPut(b, name, 0)
	f.Content, f.ETag, q.body = describeContent(content), fmt.Sprintf(`"%x"`, md5.Sum(content)), content
	a := s.change(q)
	if v := b.put(name, f); v.ID == "" {
		v.ID = a.Header.Get("X-Amz-Version-Id")
	}
	s.checkChanges()
	if n := decode[struct{ Blocks int }](s.w, s.run("stat", b.path(name))).Blocks; n < 4 || (n > 4) != byContent {
		s.w.fail("%q has %d blocks; by content: %v", b.path(name), n, byContent)
	}
}
