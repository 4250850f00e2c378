package client_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
)

// largeObjects are random objects in one bucket, which share no block.
type largeObjects struct {
	b       *testing.B
	c       *client.Client
	content []byte
	stored  int
}

const largeSize = 32 << 20

func (l *largeObjects) putNext(blockSize int) (name string) {
	l.stored++
	for at := 0; at < len(l.content); at += 1 << 20 {
		binary.LittleEndian.PutUint64(l.content[at:], uint64(l.stored))
	}
	name = fmt.Sprint(l.stored)
	if _, err := l.c.Put(l.b.Context(), "bench", name, bytes.NewReader(l.content), client.WithBlockSize(blockSize)); err != nil {
		l.b.Error(err)
	}
	return name
}

// get reads the objects at the same time.
func (l *largeObjects) get(names []string, opts ...client.Option) {
	var all errgroup.Group
	for _, name := range names {
		all.Go(func() error {
			r, err := l.c.Get(l.b.Context(), "bench", name, opts...)
			if err != nil {
				return err
			}
			defer r.Close()
			_, err = r.WriteTo(io.Discard)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		l.b.Error(err)
	}
}

// BenchmarkLarge moves objects of 32 MiB in blocks of several sizes. Its gets read more than fits into the cache of a CPU.
func BenchmarkLarge(b *testing.B) {
	const objects, rangeSize = 4, 16 << 10
	for _, blockSize := range []int{1 << 20, 2 << 20, 4 << 20, 8 << 20} {
		b.Run(fmt.Sprint(blockSize>>20, "MiB"), func(b *testing.B) {
			rng := newRandom(b)
			l := &largeObjects{b: b, c: ashlartest.Start(b).Client(), content: randomBytes(rng, largeSize)}
			var names []string
			for range objects {
				names = append(names, l.putNext(blockSize))
			}
			measure := func(name string, size int64, do func(i int)) {
				b.Run(name, func(b *testing.B) {
					b.SetBytes(size)
					b.ReportAllocs()
					for i := 0; b.Loop(); i++ {
						do(i)
					}
				})
			}
			measure("get", largeSize, func(i int) { l.get(names[i%objects:][:1]) })
			measure("get-4-at-once", objects*largeSize, func(int) { l.get(names) })
			measure("range", rangeSize, func(i int) {
				l.get(names[i%objects:][:1], client.WithRange(rng.Int64N(largeSize-rangeSize), rangeSize))
			})
			measure("put", largeSize, func(int) { l.putNext(blockSize) })
			measure("put-then-get", largeSize, func(int) { l.get([]string{l.putNext(blockSize)}) })
		})
	}
}
