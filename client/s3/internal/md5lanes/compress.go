package md5lanes

import (
	"bytes"
	"crypto/md5"
	"encoding"
	"encoding/binary"
	"errors"
	"hash"
	"math/rand/v2"
)

// The layout of the state that crypto/md5 marshals: a name, the words A to D, an incomplete block, and the length.
// Package hash promises to keep reading it, and check would notice a change.
const (
	wordsAt   = 4
	lengthAt  = wordsAt + md5.Size + md5.BlockSize
	stateSize = lengthAt + 8
)

// stride is how much of each piece one call of a kernel hashes. The garbage collector cannot interrupt assembly.
const stride = 32 << 10

// kernel adds content[lane][from:to] to the words A to D of each lane. The range is one or more blocks of MD5.
type kernel func(state *[4][width]uint32, content *[width]*buffer, from, to int)

// write adds one whole buffer to each hash. The hashes must be at the end of a block. It panics only if check would fail.
func (k kernel) write(hashes []hash.Hash, buffers []*buffer) {
	var state [4][width]uint32
	var content [width]*buffer
	var saved [width][stateSize]byte
	for lane := range width {
		content[lane] = buffers[lane%len(buffers)] // The results of unused lanes are ignored.
	}
	for lane, h := range hashes {
		_, _ = h.(encoding.BinaryAppender).AppendBinary(saved[lane][:0]) // After a failure, UnmarshalBinary fails too.
		for word := range state {
			state[word][lane] = binary.BigEndian.Uint32(saved[lane][wordsAt+4*word:])
		}
	}
	for from := 0; from < pieceSize; from += stride {
		k(&state, &content, from, from+stride)
	}
	for lane, h := range hashes {
		for word := range state {
			binary.BigEndian.PutUint32(saved[lane][wordsAt+4*word:], state[word][lane])
		}
		length := saved[lane][lengthAt:]
		binary.BigEndian.PutUint64(length, binary.BigEndian.Uint64(length)+pieceSize)
		if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(saved[lane][:]); err != nil {
			panic(err)
		}
	}
}

// check compares each lane with crypto/md5. The lanes differ in their states and in their content.
func (k kernel) check() (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("the state of crypto/md5 has an unknown format")
		}
	}()
	content := make([]byte, width*md5.BlockSize+pieceSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	var hashes [width]hash.Hash
	var buffers [width]*buffer
	for lane := range width {
		hashes[lane] = md5.New()
		hashes[lane].Write(content[:lane*md5.BlockSize])
		buffers[lane] = (*buffer)(content[lane*md5.BlockSize:])
	}
	k.write(hashes[:], buffers[:])
	for lane, h := range hashes {
		if want := md5.Sum(content[:lane*md5.BlockSize+pieceSize]); !bytes.Equal(h.Sum(nil), want[:]) {
			return errors.New("a vector lane computes a wrong MD5")
		}
	}
	return nil
}
