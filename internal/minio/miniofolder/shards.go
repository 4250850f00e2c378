package miniofolder

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/klauspost/reedsolomon"
	"github.com/minio/highwayhash"
)

// A drive has one frame for each block of a part: the HighwayHash of a shard under frameKey, then the shard.
const (
	frameHash = highwayhash.Size
	frameKey  = "\x4b\xe7\x34\xfa\x8e\x23\x8a\xcd\x26\x3e\x83\xe6\xbb\x96\x85\x52\x04\x0f\x93\x5d\xa3\x9f\x44\x14\x97\xe0\x9d\x13\x22\xde\x36\xa0"
)

var errNoDrive = errors.New("a drive is missing")

// framedSize returns how many bytes each drive has for size bytes of a part.
func (c coding) framedSize(size int64) int64 {
	return divideUp(size, c.blockSize)*frameHash + size/c.blockSize*divideUp(c.blockSize, c.data) + divideUp(size%c.blockSize, c.data)
}

// shardReader returns the stored bytes of one part. It opens parity shards only when a data shard is bad.
type shardReader struct {
	chunkReader
	stored *stored
	part   storedPart
	// files is indexed by shard.
	files []shardFile
	done  int64
	// pending has the data shards of the current block that were not yet returned.
	pending [][]byte
	code    func() (reedsolomon.Encoder, error)
	// checksOrder makes the next block need one more shard, if there is one, which must agree with the others.
	checksOrder bool
}

type shardFile struct {
	position int
	file     *os.File
	start    int64
	openErr  error
	frame    []byte
}

func newShardReader(s *stored, p storedPart) *shardReader {
	r := &shardReader{stored: s, part: p, files: make([]shardFile, len(s.drives))}
	r.next = r.nextShard
	r.code = sync.OnceValues(func() (reedsolomon.Encoder, error) { return reedsolomon.New(int(s.coding.data), int(s.coding.parity)) })
	for position, shard := range s.coding.shards {
		r.files[shard-1].position = position
	}
	return r
}

func (r *shardReader) nextShard() ([]byte, error) {
	if len(r.pending) == 0 {
		if err := r.readBlock(); err != nil {
			return nil, err
		}
	}
	shard := r.pending[0]
	r.pending = r.pending[1:]
	return shard, nil
}

func (r *shardReader) readBlock() error {
	c := r.stored.coding
	size := min(c.blockSize, r.part.Size-r.done)
	if size == 0 {
		return io.EOF
	}
	shards := make([][]byte, len(r.files))
	var good int64
	var reason error
	asked := 0
	for i := 0; i < len(shards) && good < c.data; i++ {
		asked++
		shard, err := r.readFrame(&r.files[i], divideUp(size, c.data))
		if err != nil {
			reason = err
			shards[i] = r.files[i].frame[:0]
			continue
		}
		shards[i] = shard
		good++
	}
	if good < c.data {
		return damaged("part %d needs %d intact shards at byte %d, but has %d (%v)", r.part.Number, c.data, r.done, good, reason)
	}
	if reason != nil {
		code, err := r.code()
		if err == nil {
			err = code.ReconstructData(shards)
		}
		if err != nil {
			return err
		}
	}
	if r.checksOrder {
		r.checksOrder = false
		if err := r.checkOrder(shards[:asked], divideUp(size, c.data)); err != nil {
			return err
		}
	}
	r.done += size
	r.pending = shards[:c.data]
	for i, shard := range r.pending {
		r.pending[i] = shard[:min(size, int64(len(shard)))]
		size -= int64(len(r.pending[i]))
	}
	return nil
}

// checkOrder compares the first intact shard after those that were read with its expected value. The checksum of a frame does not
// show that its file is on the wrong drive.
func (r *shardReader) checkOrder(read [][]byte, size int64) error {
	for i := len(read); i < len(r.files); i++ {
		spare, err := r.readFrame(&r.files[i], size)
		if err != nil {
			continue
		}
		shards, wanted := make([][]byte, len(r.files)), make([]bool, len(r.files))
		copy(shards, read)
		wanted[i] = true
		code, err := r.code()
		if err == nil {
			err = code.ReconstructSome(shards, wanted)
		}
		if err == nil && !bytes.Equal(shards[i], spare) {
			return damaged("the shards of part %d do not fit together, as if files had been moved between drives", r.part.Number)
		}
		return err
	}
	return nil
}

func (r *shardReader) readFrame(f *shardFile, size int64) ([]byte, error) {
	if f.frame == nil {
		f.frame = make([]byte, frameHash+size) // No later frame is larger.
		f.openErr = r.open(f)
	}
	if f.openErr != nil {
		return nil, f.openErr
	}
	frame := f.frame[:frameHash+size]
	_, err := f.file.ReadAt(frame, f.start+r.stored.coding.framedSize(r.done))
	switch {
	case errors.Is(err, io.EOF):
		return nil, fmt.Errorf("%q is truncated", f.file.Name())
	case err != nil:
		return nil, err
	case highwayhash.Sum(frame[frameHash:], []byte(frameKey)) != [frameHash]byte(frame):
		return nil, fmt.Errorf("%q does not match its checksum", f.file.Name())
	}
	return frame[frameHash:], nil
}

// open prefers the part's file, because inline data can be left over from an earlier object with this name.
func (r *shardReader) open(f *shardFile) (err error) {
	s := r.stored
	d, inline := s.drives[f.position], s.inlines[f.position]
	if d.folder == "" {
		return errNoDrive
	}
	f.file, _, err = openFile(s.partPath(d, r.part))
	if isAbsent(err) && s.fitsInline(inline) {
		f.start = inline.start
		f.file, _, err = openFile(filepath.Join(d.folder, s.path, metaFile))
	}
	return err
}

func (r *shardReader) Close() (err error) {
	for _, f := range r.files {
		if f.file != nil {
			err = errors.Join(err, f.file.Close())
		}
	}
	return err
}
