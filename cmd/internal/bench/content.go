package bench

import (
	"encoding/binary"
	"math/rand/v2"
)

// Content generates the objects of a measurement. The bytes are different for every
// operation of a run, so that no block is deduplicated by accident.
type Content struct {
	Seed uint64
	Size int
	// Compressible selects text of a few hundred words instead of random bytes.
	Compressible bool
	// Salt is different for each measurement of a run, so that their bytes differ too.
	Salt uint64

	base []byte
}

// Prepare generates the bytes that all operations start from. Call it before Fill.
func (c *Content) Prepare() {
	random := rand.New(rand.NewPCG(c.Seed, 1))
	c.base = make([]byte, c.Size)
	if !c.Compressible {
		fillRandom(random, c.base)
		return
	}
	words := make([][]byte, 400)
	for i := range words {
		words[i] = make([]byte, 2+random.IntN(9))
		for j := range words[i] {
			words[i][j] = 'a' + byte(random.IntN(26))
		}
	}
	for at := 0; at < c.Size; {
		at += copy(c.base[at:], words[random.IntN(len(words))])
		at += copy(c.base[at:], " ")
	}
}

// Fill writes the bytes of operation n of worker into b, which has Size bytes. It copies
// the prepared bytes and changes a few of them every 4 KiB. This costs little and makes
// every block new.
func (c *Content) Fill(b []byte, worker, n int) {
	copy(b, c.base)
	var mark [24]byte
	binary.BigEndian.PutUint64(mark[:], uint64(worker)<<32|uint64(n))
	binary.BigEndian.PutUint64(mark[8:], c.Seed)
	binary.BigEndian.PutUint64(mark[16:], c.Salt)
	for at := 0; at < len(b); at += 4096 {
		copy(b[at:], mark[:])
	}
}

func fillRandom(random *rand.Rand, b []byte) {
	for len(b) >= 8 {
		binary.LittleEndian.PutUint64(b, random.Uint64())
		b = b[8:]
	}
	for i := range b {
		b[i] = byte(random.Uint32())
	}
}
