package bundle

import (
	"bufio"
	"io"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// PartsLevel is the feature level from which a stream may have format 3.
const PartsLevel = 7

// Parts writes a stream of format 3 in pieces: its head, one part for each table file, and its tail. The part of a table
// file is the same in every stream, so a backup has to store it only once.
type Parts struct {
	folder         Folder
	header         Header
	tables, others []file
}

func isTable(name string) bool { return strings.HasSuffix(name, ".sst") }

// Split lists the files of the folder. They must not change while the parts are in use.
func (d Folder) Split(h Header) (*Parts, error) {
	if h.Level < PartsLevel {
		return nil, protocol.Errorf(protocol.Unsupported, "a snapshot stream in parts needs feature level %d, not %d", PartsLevel, h.Level)
	}
	files, err := d.listFiles()
	if err != nil {
		return nil, err
	}
	h.files, h.inParts = uint32(len(files)), true
	p := &Parts{folder: d, header: h}
	for _, f := range files {
		if isTable(f.name) {
			p.tables = append(p.tables, f)
		} else {
			p.others = append(p.others, f)
		}
	}
	return p, nil
}

// Tables returns the names of the table files, in the order of the stream.
func (p *Parts) Tables() (names []string) {
	for _, f := range p.tables {
		names = append(names, f.name)
	}
	return names
}

// WriteHead writes what precedes the table files.
func (p *Parts) WriteHead(w io.Writer) error {
	_, err := w.Write(p.header.append(nil))
	return err
}

// WriteTable writes the part of the table file with this index in Tables, and returns its hash.
func (p *Parts) WriteTable(w io.Writer, index int) (protocol.Hash, error) {
	out := newPartWriter(w)
	sum, err := out.writeFile(p.folder, p.tables[index])
	if err != nil {
		return sum, err
	}
	return sum, out.w.Flush()
}

// WriteTail writes what follows the table files. hashes has what WriteTable has returned for each of them.
func (p *Parts) WriteTail(w io.Writer, hashes []protocol.Hash) error {
	out := newPartWriter(w)
	_, _ = out.all.Write(p.header.append(nil))
	for _, sum := range hashes {
		_, _ = out.all.Write(sum[:])
	}
	return out.finish(p.folder, p.others)
}

func newPartWriter(w io.Writer) *hashed {
	return &hashed{w: bufio.NewWriterSize(w, bufferSize), hashes: hashes{all: protocol.NewHasher(), inParts: true}}
}
