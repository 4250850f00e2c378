package blockserver

import (
	"bytes"
	"encoding/base64"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func TestKnownAndNewBlocksGetTheSameResponse(t *testing.T) {
	t.Parallel()
	a := trusttest.New(t)
	meta := newTLSRegistrar(t, trusttest.Open(t, a.Issue(trust.Meta)))
	secret := access.BlockSecret{1}.Keys(meta.cluster, 5)
	sent := secret.For(7)
	meta.giveKeys(&pb.NodeKeysAnswer{First: sent.First, Present: sent.Present, PassKeys: sent.Pass, ClaimKeys: sent.Claim})
	cfg := configFor(t, meta.addr)
	cfg.TLS = a.Issue(trust.Block)
	n := startNode(t, cfg)
	n.waitReady()
	c := rpc.NewClient(rpc.ClientConfig{Trust: trusttest.Open(t, a.Issue(trust.Client)), Servers: trust.Block})
	defer c.Close()
	writer := func(key string) string {
		return secret.Give(access.Pass{Verbs: access.Write, Holder: key, Until: time.Now().Add(time.Hour)})
	}
	ann, bob := writer("ASHKAEBAGBAFAYDQQCIK"), writer("ASHKBEBAGBAFAYDQQCIK")
	put := func(pass string, plain, body []byte, headers ...string) (*pb.Ack, error) {
		var q fasthttp.Request
		var resp fasthttp.Response
		q.Header.SetMethod(fasthttp.MethodPut)
		q.Header.Set(fasthttp.HeaderAccept, protocol.TypeProtobuf)
		q.Header.Set(protocol.HeaderPass, base64.RawURLEncoding.EncodeToString([]byte(pass)))
		for i := 0; i < len(headers); i += 2 {
			q.Header.Set(headers[i], headers[i+1])
		}
		q.SetBody(body)
		if err := c.Do(t.Context(), n.Addr(), pathOf(plain), &q, &resp); err != nil {
			return nil, err
		}
		ack := &pb.Ack{}
		return ack, ack.UnmarshalVT(resp.Body())
	}
	known, unknown := bytes.Repeat([]byte("salary 100;"), 500), bytes.Repeat([]byte("salary 200;"), 500)
	hashOfKnown, hashOfUnknown := protocol.HashOf(known), protocol.HashOf(unknown)
	anns, err := put(ann, known, known)
	if err != nil {
		t.Fatal(err)
	}
	touch := func(pass string, blockPass []byte) *pb.TouchAnswer {
		q := &pb.TouchRequest{Hashes: append(hashOfKnown[:], hashOfUnknown[:]...), Pass: []byte(pass), BlockPasses: [][]byte{blockPass}}
		ans := &pb.TouchAnswer{}
		if err := c.Call(t.Context(), n.Addr(), protocol.PathTouch, q, ans); err != nil {
			t.Fatal(err)
		}
		return ans
	}

	for _, shown := range [][]byte{nil, []byte(bob), anns.Pass} {
		if ans := touch(bob, shown); len(ans.Failed) != 2*protocol.HashSize || ans.FailedKinds[0] != ans.FailedKinds[1] {
			t.Errorf("a touch by a stranger: %v", ans)
		}
	}
	if ans := touch(ann, anns.Pass); len(ans.Acks) != 1 || len(ans.Absent) != 0 {
		t.Errorf("a touch by the writer: %v", ans)
	}
	encoder, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, plain := range [][]byte{known, unknown} {
		for _, condition := range []string{fasthttp.HeaderIfMatch, fasthttp.HeaderIfNoneMatch} {
			if _, err := put(bob, plain, plain, condition, "*"); protocol.KindOf(err) != protocol.Unauthorized {
				t.Errorf("%s: %v", condition, err)
			}
		}
		twoFrames := encoder.EncodeAll(plain[100:], encoder.EncodeAll(plain[:100], nil))
		oldest := protocol.Version{Generation: anns.Version.GetGeneration()}
		ack, err := put(bob, plain, twoFrames, "Content-Encoding", "zstd", protocol.HeaderVersion, oldest.String(), protocol.HeaderForm, "1")
		if err != nil {
			t.Fatal(err)
		}
		if int(ack.StoredSize) != len(twoFrames) || len(ack.Form) > 0 || ack.Version.GetCounter() != anns.Version.GetCounter() {
			t.Errorf("%.10s in %d bytes: %v", plain, len(twoFrames), ack)
		}
	}
}
