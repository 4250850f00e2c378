package bench

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/klauspost/compress/zstd"
	"github.com/valyala/fasthttp"
	bolt "go.etcd.io/bbolt"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Names of the baseline measurements (limits).
const (
	LimitDurable  = "limit.durable"
	LimitLoopback = "limit.loopback"
	LimitRequest  = "limit.request"
	LimitBLAKE3   = "limit.blake3"
	LimitZstd     = "limit.zstd"
	LimitLog      = "limit.log"
	// LimitSecured is LimitLoopback with TLS.
	LimitSecured = "limit.loopback-tls"
)

// copiesPerBlock is how many files the measurement of durable writes (openDurable) writes
// for one block.
const copiesPerBlock = protocol.DefaultRedundancy

// folders is how many folders openDurable uses for the files of one copy.
const folders = 256

// commitSize is the size of the log entry that commits a small object, in bytes.
const commitSize = 256

// requestSize is the size of a small response, in bytes.
const requestSize = 64

// limit is a baseline measurement without Ashlar. open prepares it and returns the operation.
type limit struct {
	name        string
	size        int
	concurrency int
	weight      int
	open        func(dir string, l *limit, c *Content) (do func(context.Context, int, int) error, done func(), err error)
}

// DataLimits measures how fast this machine could move blocks of c's size with this
// number of workers: durable writes, loopback, BLAKE3 and zstd. If secured is true, it also
// measures loopback with TLS.
func DataLimits(ctx context.Context, dir string, per time.Duration, concurrency int, c *Content, secured bool, each func(Result)) error {
	limits := []limit{
		{LimitDurable, c.Size, concurrency, 1, openDurable},
		{LimitLoopback, c.Size, concurrency, 1, openLoopback},
		{LimitBLAKE3, c.Size, 1, 1, openBLAKE3},
		{LimitZstd, c.Size, 1, 1, openZstd},
	}
	if secured {
		limits = slices.Insert(limits, 2, limit{LimitSecured, c.Size, concurrency, 1, openSecured})
	}
	return measureAll(ctx, dir, per, c, each, limits)
}

// DiskLimit runs only the disk baseline of DataLimits: how fast three copies of each block can be written durably.
func DiskLimit(ctx context.Context, dir string, per time.Duration, concurrency int, c *Content) (Result, error) {
	return (&limit{LimitDurable, c.Size, concurrency, 1, openDurable}).measure(ctx, dir, per, c)
}

// CommitLimits measures this machine's baselines for metadata commits with this number of callers: small requests over
// loopback, and batches of one entry per caller in a Raft log store.
func CommitLimits(ctx context.Context, dir string, per time.Duration, callers int, each func(Result)) error {
	return measureAll(ctx, dir, per, &Content{}, each, []limit{
		{LimitRequest, requestSize, callers, 1, openLoopback},
		{LimitLog, commitSize, 1, callers, openLog},
	})
}

func measureAll(ctx context.Context, dir string, per time.Duration, c *Content, each func(Result), limits []limit) error {
	for _, l := range limits {
		r, err := l.measure(ctx, dir, per, c)
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		each(r)
	}
	return nil
}

func (l *limit) measure(ctx context.Context, dir string, per time.Duration, c *Content) (Result, error) {
	at, err := os.MkdirTemp(dir, "limit-")
	if err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(at)
	do, done, err := l.open(at, l, c)
	if err != nil {
		return Result{}, err
	}
	defer done()
	r, err := Drive(ctx, Work{Name: l.name, Size: l.size, Concurrency: l.concurrency, For: per, Weight: l.weight, Do: do}, &Processors{})
	if l.name == LimitLog {
		r.Concurrency = l.weight
	}
	return r, err
}

// openDurable writes three files for each block, in the simplest durable way: temporary
// file, fsync, rename, fsync of the folder.
func openDurable(dir string, l *limit, c *Content) (func(context.Context, int, int) error, func(), error) {
	for copyNumber := range copiesPerBlock {
		for i := range folders {
			if err := os.MkdirAll(filepath.Join(dir, fmt.Sprint(copyNumber), fmt.Sprintf("%02x", i)), 0o755); err != nil {
				return nil, nil, err
			}
		}
	}
	buffers := newBuffers(l)
	return func(_ context.Context, worker, n int) error {
		c.Fill(buffers[worker], worker, n)
		for copyNumber := range copiesPerBlock {
			folder := filepath.Join(dir, fmt.Sprint(copyNumber), fmt.Sprintf("%02x", (worker*31+n)%folders))
			if err := writeDurably(folder, fmt.Sprintf("%d-%d", worker, n), buffers[worker]); err != nil {
				return err
			}
		}
		return nil
	}, func() {}, nil
}

func writeDurably(folder, name string, b []byte) error {
	aside := filepath.Join(folder, name+".tmp")
	f, err := os.Create(aside)
	if err != nil {
		return err
	}
	if _, err = f.Write(b); err == nil {
		err = f.Sync()
	}
	if closed := f.Close(); err == nil {
		err = closed
	}
	if err == nil {
		err = os.Rename(aside, filepath.Join(folder, name))
	}
	if err != nil {
		return err
	}
	return durablefile.SyncDir(folder)
}

// openLoopback serves the same bytes from memory and fetches them over HTTP.
func openLoopback(_ string, l *limit, c *Content) (func(context.Context, int, int) error, func(), error) {
	return serveFromMemory(l, c, nil, nil)
}

// openSecured does the same as openLoopback, with TLS.
func openSecured(dir string, l *limit, c *Content) (func(context.Context, int, int) error, func(), error) {
	a, err := authority.New()
	if err != nil {
		return nil, nil, err
	}
	files, err := issue(dir, a, trust.Block)
	if err != nil {
		return nil, nil, err
	}
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		return nil, nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(a.CertPEM())
	return serveFromMemory(l, c,
		&tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair}},
		&tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots})
}

// serveFromMemory starts a server, with TLS unless ofServer is nil, and returns an operation that
// fetches l.size bytes from it.
func serveFromMemory(l *limit, c *Content, ofServer, ofClient *tls.Config) (func(context.Context, int, int) error, func(), error) {
	body := make([]byte, l.size)
	copy(body, c.base)
	server := &fasthttp.Server{Handler: func(ctx *fasthttp.RequestCtx) { ctx.SetBody(body) }}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	uri := "http://" + ln.Addr().String() + "/"
	if ofServer != nil {
		uri = "https://" + ln.Addr().String() + "/"
		ln = tls.NewListener(ln, ofServer)
	}
	go func() { _ = server.Serve(ln) }()
	client := &fasthttp.Client{MaxConnsPerHost: l.concurrency, MaxResponseBodySize: l.size + 1, TLSConfig: ofClient}
	requests := make([]*fasthttp.Request, l.concurrency)
	responses := make([]*fasthttp.Response, l.concurrency)
	for i := range requests {
		requests[i], responses[i] = &fasthttp.Request{}, &fasthttp.Response{}
		requests[i].SetRequestURI(uri)
	}
	return func(_ context.Context, worker, _ int) error {
		if err := client.Do(requests[worker], responses[worker]); err != nil {
			return err
		}
		if n := len(responses[worker].Body()); n != l.size {
			return fmt.Errorf("got %d of %d bytes", n, l.size)
		}
		return nil
	}, func() { client.CloseIdleConnections(); _ = server.Shutdown() }, nil
}

func openBLAKE3(_ string, l *limit, c *Content) (func(context.Context, int, int) error, func(), error) {
	buffers := newBuffers(l)
	c.Fill(buffers[0], 0, 0)
	return func(_ context.Context, worker, n int) error {
		buffers[worker][0] = byte(n)
		_ = protocol.HashOf(buffers[worker])
		return nil
	}, func() {}, nil
}

func openZstd(_ string, l *limit, c *Content) (func(context.Context, int, int) error, func(), error) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, nil, err
	}
	buffers := newBuffers(l)
	c.Fill(buffers[0], 0, 0)
	var out []byte
	return func(context.Context, int, int) error {
		out = encoder.EncodeAll(buffers[0], out[:0])
		return nil
	}, func() { _ = encoder.Close() }, nil
}

// openLog stores batches of l.weight entries in a log store with the settings of a
// metaserver.
func openLog(dir string, l *limit, _ *Content) (func(context.Context, int, int) error, func(), error) {
	store, err := raftboltdb.New(raftboltdb.Options{
		Path:        filepath.Join(dir, "log.db"),
		BoltOptions: &bolt.Options{NoFreelistSync: true, FreelistType: bolt.FreelistMapType},
	})
	if err != nil {
		return nil, nil, err
	}
	data := make([]byte, commitSize)
	index := uint64(0)
	return func(context.Context, int, int) error {
		logs := make([]*raft.Log, l.weight)
		for i := range logs {
			index++
			logs[i] = &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: data}
		}
		return store.StoreLogs(logs)
	}, func() { _ = store.Close() }, nil
}

func newBuffers(l *limit) [][]byte {
	out := make([][]byte, l.concurrency)
	for i := range out {
		out[i] = make([]byte, l.size)
	}
	return out
}
