//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/faults"
	"github.com/ashlar/ashlar/integration/wait"
)

const farBucket = "far"

// farBed is a cluster whose links and syncs can be delayed. Only the link to its gateway is never delayed.
type farBed struct {
	t       *testing.T
	ctx     context.Context
	c       *cluster.Cluster
	sdk     *client.Client
	gateway *s3test.Client
	random  *rand.Rand
}

func newFarBed(t *testing.T) *farBed {
	t.Helper()
	c, ctx := startCluster(t, cluster.Config{Proxied: true, MetaFlags: []string{"--heartbeat-timeout=3s"}})
	b := &farBed{t: t, ctx: ctx, c: c, sdk: openClient(t, ctx, c), random: chance.New(t)}
	t.Cleanup(func() { _ = b.sdk.Close() })
	if _, err := b.sdk.CreateBucket(ctx, farBucket, client.BucketChange{}); err != nil {
		t.Fatal(err)
	}
	m, err := c.AddGateway(writeGatewayKey(t))
	if err != nil {
		t.Fatal(err)
	}
	b.gateway = &s3test.Client{Endpoint: "http://" + m.Address, Key: codedKey}
	wait.Within(t, ctx, "the gateway", func() bool {
		answer, err := b.gateway.Do(ctx, s3test.Request{Method: http.MethodHead, Path: "/" + farBucket})
		return err == nil && answer.Status == http.StatusOK
	})
	return b
}

// writeGatewayKey returns a file with codedKey.
func writeGatewayKey(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, fmt.Appendf(nil, "aws_access_key_id = %s\naws_secret_access_key = %s\n", codedKey.ID, codedKey.Secret), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// delayLinks gives every link to these servers a round-trip time.
func delayLinks(servers []*cluster.Member, roundTrip time.Duration) {
	for _, m := range servers {
		for _, p := range m.Proxies {
			p.SetDelay(roundTrip/2, 0)
		}
	}
}

// delayCalls makes these system calls of a server take longer, until the test ends.
func delayCalls(t *testing.T, ctx context.Context, m *cluster.Member, calls string, by time.Duration) {
	t.Helper()
	if err := faults.CheckStrace(); err != nil {
		t.Skip(err)
	}
	end, err := faults.Trace(ctx, m, calls, "delay_enter="+by.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(end)
}

func (b *farBed) delaySyncs(by time.Duration) {
	b.t.Helper()
	for _, m := range b.c.Members() {
		delayCalls(b.t, b.ctx, m, "fsync,fdatasync", by)
	}
}

// awaitQuiet waits until earlier operations need no more log entries, behind which the next one would wait.
func (b *farBed) awaitQuiet() {
	b.t.Helper()
	wait.Within(b.t, b.ctx, "late claims and references", func() bool {
		status, err := b.sdk.Status(b.ctx)
		return err == nil && status.GetCounters().GetUnderReplicatedBlocks()+status.GetCounters().GetUnreferenceJobs() == 0
	})
}

func (b *farBed) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *farBed) newName() string { return fmt.Sprint("new/", b.random.Uint64()) }

func (b *farBed) put(name string, content []byte) {
	b.t.Helper()
	_, err := b.sdk.Put(b.ctx, farBucket, name, bytes.NewReader(content))
	b.must(err)
}

func (b *farBed) get(name string) {
	b.t.Helper()
	r, err := b.sdk.Get(b.ctx, farBucket, name)
	b.must(err)
	defer func() { _ = r.Close() }()
	_, err = io.Copy(io.Discard, r)
	b.must(err)
}

// send sends a request to the gateway. Without a name, it is about the bucket.
func (b *farBed) send(method, name string, query url.Values, body []byte) *s3test.Answer {
	b.t.Helper()
	answer, err := b.gateway.Do(b.ctx, s3test.Request{Method: method, Path: "/" + farBucket + "/" + name, Query: query, Body: body})
	b.must(err)
	if answer.Status >= http.StatusMultipleChoices {
		b.t.Fatalf("%s %s: %d %s", method, name, answer.Status, answer.Body)
	}
	return answer
}

func (b *farBed) createUpload(name string) (id string) {
	b.t.Helper()
	var made struct {
		ID string `xml:"UploadId"`
	}
	b.must(xml.Unmarshal(b.send(http.MethodPost, name, url.Values{"uploads": {""}}, nil).Body, &made))
	return made.ID
}

func (b *farBed) putPart(name, id string, number int, content []byte) (etag string) {
	b.t.Helper()
	return b.send(http.MethodPut, name, url.Values{"uploadId": {id}, "partNumber": {fmt.Sprint(number)}}, content).Header.Get("Etag")
}

// timedOperation is an operation with the most round trips and syncs that it may wait for, one after the other.
// docs/internals/waits.md explains them.
type timedOperation struct {
	name string
	// requests are the routes of its requests to the metaservers, as far as they are countedRoutes.
	requests     string
	trips, syncs int
	// prepare does what is not timed, and returns the operation.
	prepare func() (run func())
}

func (op timedOperation) time() time.Duration {
	run := op.prepare()
	begun := time.Now()
	run()
	return time.Since(begun)
}

// listOperations also stores what the operations need.
func (b *farBed) listOperations() []timedOperation {
	const inline, small, oneBlock, blocks = 1 << 10, 64 << 10, 512 << 10, 3 << 20
	always := func(run func()) func() func() { return func() func() { return run } }
	putting := func(size int, put func(name string, content []byte)) func() func() {
		return func() func() {
			name, content := b.newName(), randomBytes(b.random, size)
			return func() { put(name, content) }
		}
	}
	deleting := func(remove func(name string)) func() func() {
		return func() func() {
			name := b.newName()
			b.put(name, []byte(name))
			return func() { remove(name) }
		}
	}
	putS3 := func(name string, content []byte) { b.send(http.MethodPut, name, nil, content) }
	b.put("old/inline", randomBytes(b.random, inline))
	b.put("old/small", randomBytes(b.random, small))
	putting(small, putS3)()() // The gateway opens its session and its connections.
	upload, parts := b.createUpload("parts"), 0
	return []timedOperation{
		{"SDK: stat", "lookup", 2, 0, always(func() {
			_, err := b.sdk.Stat(b.ctx, farBucket, "old/small")
			b.must(err)
		})},
		{"SDK: list", "list", 2, 0, always(func() {
			for _, err := range b.sdk.List(b.ctx, farBucket, client.WithPrefix("old/")) {
				b.must(err)
			}
		})},
		{"SDK: get 1 KiB", "lookup", 2, 0, always(func() { b.get("old/inline") })},
		{"SDK: get 64 KiB", "lookup", 3, 0, always(func() { b.get("old/small") })},
		{"SDK: put 1 KiB", "commit", 2, 4, putting(inline, b.put)},
		{"SDK: put 64 KiB", "prepare commit", 4, 5, putting(small, b.put)},
		{"SDK: put 512 KiB", "prepare commit", 4, 6, putting(oneBlock, b.put)},
		{"SDK: put 3 MiB", "prepare commit", 5, 7, putting(blocks, func(name string, content []byte) {
			_, err := b.sdk.Put(b.ctx, farBucket, name, bytes.NewReader(content), client.WithBlockSize(blocks/3))
			b.must(err)
		})},
		{"SDK: delete", "delete", 2, 4, deleting(func(name string) { b.must(b.sdk.Delete(b.ctx, farBucket, name)) })},
		{"S3: HEAD", "lookup", 2, 0, always(func() { b.send(http.MethodHead, "old/small", nil, nil) })},
		{"S3: list", "bucket/get list", 3, 0, always(func() { b.send(http.MethodGet, "", url.Values{"list-type": {"2"}, "prefix": {"old/"}}, nil) })},
		{"S3: list a full page", "bucket/get list", 3, 0, always(func() {
			b.send(http.MethodGet, "", url.Values{"list-type": {"2"}, "prefix": {"old/"}, "max-keys": {"1"}}, nil)
		})},
		{"S3: GET 64 KiB", "lookup", 3, 0, always(func() { b.send(http.MethodGet, "old/small", nil, nil) })},
		{"S3: PUT 1 KiB", "commit", 2, 4, putting(inline, putS3)},
		{"S3: PUT 64 KiB", "prepare commit", 4, 5, putting(small, putS3)},
		{"S3: DELETE", "delete", 2, 4, deleting(func(name string) { b.send(http.MethodDelete, name, nil, nil) })},
		{"S3: create an upload", "bucket/get commit", 5, 4, always(func() { b.createUpload(b.newName()) })},
		{"S3: part of 512 KiB", "lookup prepare commit", 6, 6, putting(oneBlock, func(_ string, content []byte) {
			parts++
			b.putPart("parts", upload, parts, content)
		})},
		// Its second commit may wait for Raft's call that tells the followers of the first.
		{"S3: complete an upload", "bucket/get lookup bucket/get list lookup commit delete", 10 + 1, 8, func() func() {
			name := b.newName()
			id := b.createUpload(name)
			etag := b.putPart(name, id, 1, randomBytes(b.random, small))
			body := fmt.Appendf(nil, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%s</ETag></Part></CompleteMultipartUpload>", etag)
			return func() { b.send(http.MethodPost, name, url.Values{"uploadId": {id}}, body) }
		}},
	}
}

// listStreams returns a put and a get of one large object, in this order. At 50 ms, 1 Gbit/s is 6 MiB for each round trip.
func (b *farBed) listStreams() []timedOperation {
	const size = 96 << 20
	var name string
	return []timedOperation{
		{name: "SDK: put 96 MiB", trips: 16, prepare: func() func() {
			content := randomBytes(b.random, size)
			name = b.newName()
			return func() { b.put(name, content) }
		}},
		{name: "SDK: get 96 MiB", trips: 12, prepare: func() func() { return func() { b.get(name) } }},
	}
}
