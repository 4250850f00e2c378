//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// fourTwo is the code 4+2, and awsPart the size of the parts that aws sends by default.
const (
	fourTwo = protocol.Code(4<<8 | 2)
	awsPart = 8 << 20
	// fullStripe is the data in a 4+2 stripe of full blocks.
	fullStripe = 4 * protocol.NewClusterBlockSize
)

// writesBed is a cluster with a gateway, whose bucket codedBucket codes its writes.
type writesBed struct {
	*codedBed
	gateway *cluster.Member
	s3      *s3test.Client
}

func newWritesBed(t *testing.T, code protocol.Code, cfg cluster.Config) *writesBed {
	t.Helper()
	cfg.Metaservers = 1
	c, ctx := startCluster(t, cfg)
	b := &writesBed{codedBed: &codedBed{random: chance.New(t), contents: map[string][]byte{}}}
	b.connect(t, ctx, c)
	setCode(t, ctx, b.sdk, codedBucket, code)
	// The bucket exists only through this inline object.
	b.put(codedBucket, "0", []byte("inline"))
	b.runCommand("bucket", "set", codedBucket, "--code-writes", "on")
	b.setWork(&pb.WorkSetRequest{Pause: 1 << state.ClassCode})
	return b
}

func (b *writesBed) startGateway() {
	b.t.Helper()
	var err error
	if b.gateway, err = b.c.AddGateway(writeGatewayKey(b.t)); err != nil {
		b.t.Fatal(err)
	}
	b.s3 = &s3test.Client{Endpoint: "http://" + b.gateway.Address, Key: codedKey, Unsigned: true}
	wait.Within(b.t, b.ctx, "the gateway", func() bool {
		answer, err := b.s3.Do(b.ctx, s3test.Request{Method: http.MethodHead, Path: "/" + codedBucket})
		return err == nil && answer.Status == http.StatusOK
	})
}

// send may be called from any goroutine.
func (b *writesBed) send(method, name string, query url.Values, body []byte) *s3test.Answer {
	answer, err := b.s3.Do(b.ctx, s3test.Request{Method: method, Path: "/" + codedBucket + "/" + name, Query: query, Body: body})
	if err != nil || answer.Status != http.StatusOK || answer.Code() != "" {
		b.t.Errorf("%s %s: %v, %+v", method, name, err, answer)
		return &s3test.Answer{}
	}
	return answer
}

// uploadInParts sends all parts at once.
func (b *writesBed) uploadInParts(name string, content []byte) {
	var upload struct{ UploadId string }
	_ = xml.Unmarshal(b.send(http.MethodPost, name, url.Values{"uploads": {""}}, nil).Body, &upload)
	parts := slices.Collect(slices.Chunk(content, awsPart))
	listed := make([][]byte, len(parts))
	var sending sync.WaitGroup
	for i, part := range parts {
		sending.Go(func() {
			answer := b.send(http.MethodPut, name, url.Values{"uploadId": {upload.UploadId}, "partNumber": {fmt.Sprint(i + 1)}}, part)
			listed[i] = fmt.Appendf(nil, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, answer.Header.Get("ETag"))
		})
	}
	sending.Wait()
	b.send(http.MethodPost, name, url.Values{"uploadId": {upload.UploadId}}, fmt.Appendf(nil, "<CompleteMultipartUpload>%s</CompleteMultipartUpload>", bytes.Join(listed, nil)))
}

// bytesOnDisks returns the size of all block files, with those that are being written.
func (b *codedBed) bytesOnDisks() (size int64) {
	for _, m := range b.c.Block {
		// A file that is renamed meanwhile must not count twice.
		for _, pattern := range []string{"data/??/??/*", "tmp/*"} {
			files, _ := filepath.Glob(filepath.Join(m.Data, pattern))
			for _, file := range files {
				if info, err := os.Stat(file); err == nil {
					size += info.Size()
				}
			}
		}
	}
	return size
}

// peakDuring returns the most that measure has returned while do ran, or right after it.
func peakDuring[N int64 | float64](measure func() N, do func()) (peak N) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	for ended := false; !ended; peak = max(peak, measure()) {
		select {
		case <-done:
			ended = true
		default:
		}
	}
	return peak
}

// TestCodedWritesSurviveAtOnce uploads through a gateway, and watches the space. Right after the last acknowledgement it
// deletes M nodes with their folders. No stripe is surveyed before that.
func TestCodedWritesSurviveAtOnce(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	released := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	// 2+3 promises more than the cluster's three copies.
	for _, code := range []protocol.Code{fourTwo, 2<<8 | 3} {
		t.Run(code.String(), func(t *testing.T) {
			b := newWritesBed(t, code, cluster.Config{Blockservers: code.Pieces() + 1})
			b.setWork(&pb.WorkSetRequest{Pause: 1 << state.ClassSeal})
			b.startGateway()
			b.contents["small"] = randomBytes(b.random, smallestPut)
			b.send(http.MethodPut, "small", nil, b.contents["small"])
			releasedGateway := b.startReleasedGateway(released)

			// The long tail is cut for a stripe, and the short one gets copies.
			const longTail, shortTail = 1<<20 + 1000, 100_000
			whole, inParts := randomBytes(b.random, 2*awsPart+longTail), randomBytes(b.random, 3*awsPart+shortTail)
			b.contents["whole"], b.contents["in-parts"] = whole, inParts
			peak := peakDuring(b.bytesOnDisks, func() {
				b.uploadInParts("in-parts", inParts)
				b.send(http.MethodPut, "whole", nil, whole)
			})
			b.destroyAny(code.Parity())

			needed := int64((5*awsPart+longTail)*code.Pieces()/code.Data() + (shortTail+smallestPut)*(code.Parity()+1))
			if t.Logf("the disks had at most %d bytes, for %d", peak, needed); peak < needed || peak > needed+needed/250 {
				t.Error("that is not what the code and the tails need")
			}
			b.checkReads()
			b.checkReleasedReads(released, releasedGateway)
		})
	}
}

func TestEncryptedCodedWritesSurviveAtOnce(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newWritesBed(t, fourTwo, cluster.Config{Blockservers: fourTwo.Pieces(), Secrets: t.TempDir()})
	var s client.Stats
	b.put(codedBucket, "checked", randomBytes(b.random, 2*fullStripe))
	b.awaitCounters("the survey", func(n *pb.Counters) bool { return n.GetSealedStripes() == 2 && n.GetBornStripes() == 0 })
	b.put(codedBucket, "new", randomBytes(b.random, fullStripe+smallestPut), client.WithStats(&s))
	b.destroyAny(fourTwo.Parity())
	if s.BytesCoded < fullStripe {
		t.Errorf("%+v", s)
	}
	b.checkReads()
}

// TestKilledGatewayLeavesNoPieces kills a gateway that has stored stripes of an upload, and waits for more of it.
func TestKilledGatewayLeavesNoPieces(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newWritesBed(t, fourTwo, cluster.Config{Blockservers: fourTwo.Pieces(), MetaFlags: []string{"--session-idle=5s"}})
	b.startGateway()
	stalled, unblock := io.Pipe()
	defer unblock.Close()
	content := randomBytes(b.random, 3*fullStripe)
	b.s3.HTTP = &http.Client{Transport: bodyReplacer{io.MultiReader(bytes.NewReader(content[:2*fullStripe+fullStripe/2]), stalled)}}
	ctx, cancel := context.WithCancel(b.ctx)
	defer cancel()
	go func() {
		_, _ = b.s3.Do(ctx, s3test.Request{Method: http.MethodPut, Path: "/" + codedBucket + "/object", Body: content})
	}()
	wait.Within(t, b.ctx, "two stripes", func() bool { return b.countFiles() == 2*uint64(fourTwo.Pieces()) })
	b.gateway.Kill()
	b.runCommand("rm", codedBucket+"/0")
	wait.Within(t, b.ctx, "the pieces to go", func() bool {
		_ = b.c.Command(b.ctx, "gc", "run").Run()
		return isEmpty(t, b.ctx, b.c, b.sdk)
	})
	checkNoDrift(t, b.ctx, b.c)
}

// bodyReplacer sends a request with another body.
type bodyReplacer struct{ body io.Reader }

func (r bodyReplacer) RoundTrip(q *http.Request) (*http.Response, error) {
	q = q.Clone(q.Context())
	q.Body = io.NopCloser(r.body)
	return http.DefaultTransport.RoundTrip(q)
}

// TestCodedWritesPassBadNodes: a node that hangs costs some stripes and no put.
func TestCodedWritesPassBadNodes(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	b := newWritesBed(t, fourTwo, cluster.Config{Blockservers: fourTwo.Pieces()})
	bad := b.shuffleNodes()[0]
	put := func(name string) (s client.Stats) {
		b.put(codedBucket, name, randomBytes(b.random, 8*codedSize), client.WithBlockSize(codedSize), client.WithStats(&s))
		return s
	}
	b.awaitParityFormat2()
	b.connect(t, b.ctx, b.c)
	wait.Within(t, b.ctx, "stripes", func() bool { return put("before").BytesCoded > 0 })
	bad.Freeze()
	if s := put("frozen"); s.BytesCoded != 0 || s.BytesUncoded.Nodes == 0 {
		t.Errorf("with a frozen node: %+v", s)
	}
	bad.Thaw()
	wait.Within(t, b.ctx, "stripes again", func() bool { return put("thawed").BytesCoded > 0 })

	// These shards are too small for an index, so only their parity format raises the disk's format.
	if marker, err := os.ReadFile(filepath.Join(bad.Data, "data/ashlar-disk.json")); !bytes.Contains(marker, []byte(`"format": 4`)) {
		t.Errorf("the disk's marker is %s: %v", marker, err)
	}
	b.destroyAny(fourTwo.Parity())
	b.checkReads()
}
