package replicate

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func testCompression(s *sites) {
	const size = 100_000
	sent := func(letter string) int64 {
		s.put(s.source, letter, strings.Repeat(letter, size))
		before := s.target.Stats().BytesSent
		s.replicate(Config{})
		return s.target.Stats().BytesSent - before
	}
	if n := sent("a"); n < size {
		s.Errorf("with compression off, the target stored %d bytes", n)
	}
	s.set(s.source, client.BucketChange{Compression: new(client.CompressionFast)})
	if n := sent("b"); n > size/10 {
		s.Errorf("with compression on, the target stored %d bytes", n)
	}
	s.requireEqual()
}

func TestPromotionWarnsOfAnotherBlockSize(t *testing.T) {
	for source, warns := range map[*pb.BucketInfo]bool{
		{}: true, {DefaultBlockSize: protocol.NewClusterBlockSize}: false, {BlockSize: 1 << 20}: false, {CutByContent: true}: false,
	} {
		target := side{Bucket: client.Bucket{Name: "b", DefaultBlockSize: protocol.NewClusterBlockSize}, standby: &pb.Standby{Source: source}}
		if note := planActivation(target, false).Note; strings.Contains(note, "bucket set b --block-size 1048576") != warns {
			t.Errorf("source %v: %q", source, note)
		}
	}
}
