package rpc

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/ashlar/ashlar/internal/pacing/memlimit"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func emptyClaims(n int) []byte { return bytes.Repeat([]byte{12<<3 | 2, 0}, n) }

func TestProtobufMemoryIsAnUpperBound(t *testing.T) {
	const unknownField = 1000
	group := protowire.AppendGroup(protowire.AppendTag(nil, unknownField, protowire.StartGroupType), unknownField, nil)
	usual, _ := (&pb.CommitRequest{Claims: slices.Repeat([]*pb.Claim{{Block: 1, Node: 2, Ack: 1 << 40}}, 20_000)}).MarshalVT()
	for name, body := range map[string][]byte{
		"usual":         usual,
		"empty claims":  emptyClaims(100_000),
		"empty passes":  bytes.Repeat([]byte{14<<3 | 2, 0}, 100_000),
		"after a group": slices.Concat(group, emptyClaims(100_000)),
	} {
		var before, after runtime.MemStats
		m := new(pb.CommitRequest)
		estimate := protobufMemory(body, m.ProtoReflect().Descriptor(), 0)
		runtime.GC()
		runtime.GC() // What other tests have left in a sync.Pool outlasts one collection.
		runtime.ReadMemStats(&before)
		err := m.UnmarshalVT(body)
		runtime.GC()
		runtime.ReadMemStats(&after)
		runtime.KeepAlive(m)
		used := int(after.HeapAlloc) - int(before.HeapAlloc)
		if err != nil || used > estimate || estimate > 8*used {
			t.Errorf("%s: %d bytes take %d, and the estimate is %d: %v", name, len(body), used, estimate, err)
		}
	}
}

func TestMessagesCountTheirDecodedSize(t *testing.T) {
	defer memlimit.Set(memlimit.Current())
	memlimit.Set(512 << 20)
	s := NewServer(ServerConfig{})
	Handle(s, "/v1/commit", func(context.Context, *pb.CommitRequest) (*pb.CommitAnswer, error) { return &pb.CommitAnswer{}, nil })
	s.HandleBatch("/v1/batch", BatchPath{Path: "/v1/commit"})
	addr := startServer(t, s)
	const size = protocol.MaxMetaRequest - 100
	long, _ := (&pb.CommitRequest{Bucket: strings.Repeat("x", size)}).MarshalVT()
	for name, c := range map[string]struct {
		kind, body, headers string
		want                int
	}{
		"one long string":  {protobufType, string(long), "", 200},
		"empty messages":   {protobufType, string(emptyClaims(size / 2)), "", 413},
		"empty objects":    {jsonType, `{"claims":[` + strings.Repeat("{},", size/3) + "{}]}", "", 413},
		"most headers":     {jsonType, "{}", strings.Repeat("X: a rather long value of a header\r\n", MaxHeaderLines-4), 200},
		"too many headers": {jsonType, "{}", strings.Repeat("X: x\r\n", MaxHeaderLines-3), 413},
	} {
		conn := dial(t, addr)
		const request = "POST /v1/commit HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Type: %s\r\nContent-Length: %d\r\n%s\r\n%s"
		go func() { _, _ = io.WriteString(conn, fmt.Sprintf(request, c.kind, len(c.body), c.headers, c.body)) }()
		if statuses, bodies := readAnswers(t, conn); !slices.Equal(statuses, []int{c.want}) {
			t.Errorf("%s: %v %q", name, statuses, bodies)
		}
	}
	var answer pb.BatchAnswer
	batch := &pb.BatchRequest{Path: "/v1/commit", Requests: [][]byte{emptyClaims(size / 2)}}
	err := newTestClient(t, ClientConfig{}).Call(t.Context(), addr, "/v1/batch", batch, &answer)
	if err != nil || protocol.KindOf(BatchError(answer.GetOutcomes()[0])) != protocol.TooLarge {
		t.Errorf("in a batch: %v, %v", &answer, err)
	}
}
