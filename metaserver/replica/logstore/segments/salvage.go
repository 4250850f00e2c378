package segments

import (
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Salvage calls found for each entry in dir that has a valid checksum, whatever is damaged or missing around it. read
// reads that entry again. Salvage writes nothing.
func Salvage(dir string, found func(l *raft.Log, read func(*raft.Log) error)) {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if filepath.Ext(f.Name()) != suffix {
			continue
		}
		path := filepath.Join(dir, f.Name())
		content, _ := os.ReadFile(path) // the part before a bad sector is of use too
		if len(content) < headerSize {
			continue
		}
		salt := little.Uint32(content[12:])
		for at := headerSize; at < len(content); {
			var l raft.Log
			if _, ok := decodeEntry(content[at:], salt, &l); !ok {
				at += alignment
				continue
			}
			s := segment{path: path, salt: salt, first: l.Index, places: []int64{int64(at)}}
			at += entrySize(content[at:])
			s.end = int64(at)
			found(&l, s.readFirst)
		}
	}
}

// readFirst reads the first entry of a segment whose file is not open.
func (s segment) readFirst(out *raft.Log) (err error) {
	if s.file, err = os.Open(s.path); err != nil {
		return err
	}
	defer s.file.Close()
	return s.readLoaded(s.first, out)
}
