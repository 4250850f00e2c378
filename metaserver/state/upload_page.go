package state

import (
	"encoding/binary"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// pageAtOffset returns the page of an upload that holds the byte at offset, and a copy of
// the page's key. It returns nil if the upload ends before offset.
func pageAtOffset(r Reader, upload []byte, offset uint64) (page *record.UploadPage, key []byte, err error) {
	var failed error
	upper := prefixEnd(keyInTable(tablePages, upload))
	err = r.Scan(keyPage(upload, offset+1), upper, func(k, value []byte) bool {
		page, key = &record.UploadPage{}, append([]byte(nil), k...)
		failed = decode(k, value, page)
		return false
	})
	if err == nil {
		err = failed
	}
	return page, key, err
}

// endOfPage returns the offset in the object at which a page ends. It is part of the page's
// key.
func endOfPage(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }
