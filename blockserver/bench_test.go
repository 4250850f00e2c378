package blockserver

import (
	"net"
	"net/http"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/protocol"
)

// atOnce is how many requests the benchmarks send at the same time.
const atOnce = 8

// newHostClient avoids the default dialer of fasthttp, whose goroutine outlives the benchmark.
func newHostClient(addr string) *fasthttp.HostClient {
	return &fasthttp.HostClient{Addr: addr, Dial: func(addr string) (net.Conn, error) { return net.Dial("tcp", addr) }}
}

// fetchAll sends count requests, atOnce at a time, and checks that each response has size
// bytes.
func fetchAll(b *testing.B, client *fasthttp.HostClient, count int, coding string, size int, cluster string, url func(i int) string) time.Duration {
	b.Helper()
	begun := time.Now()
	var all sync.WaitGroup
	for worker := range atOnce {
		all.Go(func() {
			req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
			defer fasthttp.ReleaseRequest(req)
			defer fasthttp.ReleaseResponse(resp)
			for i := worker; i < count; i += atOnce {
				req.SetRequestURI(url(i))
				req.Header.Set("Accept-Encoding", coding)
				req.Header.Set(protocol.HeaderCluster, cluster)
				if err := client.Do(req, resp); err != nil || resp.StatusCode() != http.StatusOK || len(resp.Body()) < size {
					b.Errorf("%d, %d bytes, %v", resp.StatusCode(), len(resp.Body()), err)
					return
				}
			}
		})
	}
	all.Wait()
	return time.Since(begun)
}

// serveFromMemory starts a fasthttp server that responds with blocks from memory.
func serveFromMemory(b *testing.B, blocks [][]byte) *fasthttp.HostClient {
	b.Helper()
	server := &fasthttp.Server{Handler: func(ctx *fasthttp.RequestCtx) {
		i, err := strconv.Atoi(string(ctx.Path()[1:]))
		if err != nil {
			ctx.SetStatusCode(http.StatusNotFound)
			return
		}
		ctx.Response.SetBodyRaw(blocks[i%len(blocks)])
	}}
	ln := listen(b)
	done := make(chan error, 1)
	go func() { done <- server.Serve(ln) }()
	client := newHostClient(ln.Addr().String())
	b.Cleanup(func() {
		client.CloseIdleConnections()
		if err := server.Shutdown(); err != nil {
			b.Error(err)
		}
		<-done
	})
	return client
}

// spent is what one side of a comparison has used: elapsed time, and CPU time of
// client and server together. Processor time says more on a machine that others use too.
type spent struct{ wall, cpu time.Duration }

func (s *spent) addRun(b *testing.B, run func() time.Duration) {
	b.Helper()
	before := processorTime(b)
	s.wall += run()
	s.cpu += processorTime(b) - before
}

func processorTime(b *testing.B) time.Duration {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// forOneAndFourDisks runs a benchmark on both kinds of node: only one with several disks guards against one that hangs.
func forOneAndFourDisks(b *testing.B, run func(*testing.B, *node)) {
	for _, disks := range []int{1, 4} {
		b.Run("disks="+strconv.Itoa(disks), func(b *testing.B) {
			run(b, startReady(b, func(cfg *Config) {
				for len(cfg.Data) < disks {
					cfg.Data = append(cfg.Data, store.Dir{Path: b.TempDir()})
				}
			}))
		})
	}
}

// BenchmarkGet compares three ways to get random blocks of 1 MiB, in turns within one run:
// as stored frames, as plain bytes, and from a fasthttp server that responds from memory.
// Each has 8 requests in flight.
func BenchmarkGet(b *testing.B) { forOneAndFourDisks(b, benchmarkGet) }

func benchmarkGet(b *testing.B, n *node) {
	const size, count, turn = protocol.DefaultBlockSize, 64, 64
	blocks, paths := make([][]byte, count), make([]string, count)
	for i := range blocks {
		blocks[i] = randomBytes(uint64(i), size)
		paths[i] = "http://" + n.Addr() + n.mustPut(blocks[i])
	}
	memory, cluster := serveFromMemory(b, blocks), n.store.Cluster().String()
	node := newHostClient(n.Addr())
	defer node.CloseIdleConnections()
	inMemory := func(i int) string { return "http://" + memory.Addr + "/" + strconv.Itoa(i) }
	onNode := func(i int) string { return paths[i%count] }
	var base, zstd, plain spent
	turns := 0
	for b.Loop() {
		base.addRun(b, func() time.Duration { return fetchAll(b, memory, turn, "identity", size, cluster, inMemory) })
		zstd.addRun(b, func() time.Duration { return fetchAll(b, node, turn, "zstd", size, cluster, onNode) })
		plain.addRun(b, func() time.Duration { return fetchAll(b, node, turn, "identity", size, cluster, onNode) })
		turns++
	}
	for name, s := range map[string]spent{"memory": base, "zstd": zstd, "plain": plain} {
		b.ReportMetric(float64(turns*turn)*size/1e6/s.wall.Seconds(), name+"-MB/s")
		b.ReportMetric(s.cpu.Seconds()*1e3/float64(turns*turn), name+"-cpu-ms")
	}
	b.ReportMetric(100*base.wall.Seconds()/zstd.wall.Seconds(), "zstd-%-of-memory")
	b.ReportMetric(100*base.wall.Seconds()/plain.wall.Seconds(), "plain-%-of-memory")
}

// BenchmarkPut stores new random blocks of 1 MiB, with 8 requests in flight.
func BenchmarkPut(b *testing.B) { forOneAndFourDisks(b, benchmarkPut) }

func benchmarkPut(b *testing.B, n *node) {
	const size = protocol.DefaultBlockSize
	client := newHostClient(n.Addr())
	defer client.CloseIdleConnections()
	b.SetBytes(size * atOnce)
	seed := uint64(0)
	var cpu time.Duration
	for b.Loop() {
		b.StopTimer()
		batch := make([][]byte, atOnce)
		for i := range batch {
			batch[i] = randomBytes(seed, size)
			copy(batch[i], strconv.FormatUint(seed, 10))
			seed++
		}
		b.StartTimer()
		before := processorTime(b)
		var all sync.WaitGroup
		for _, plain := range batch {
			all.Go(func() {
				req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
				defer fasthttp.ReleaseRequest(req)
				defer fasthttp.ReleaseResponse(resp)
				req.Header.SetMethod(http.MethodPut)
				req.SetRequestURI("http://" + n.Addr() + pathOf(plain))
				req.SetBodyRaw(plain)
				if err := client.Do(req, resp); err != nil || resp.StatusCode() != http.StatusCreated {
					b.Errorf("%d %s %v", resp.StatusCode(), resp.Body(), err)
				}
			})
		}
		all.Wait()
		cpu += processorTime(b) - before
	}
	b.ReportMetric(cpu.Seconds()*1e3/float64(seed), "cpu-ms")
}

// BenchmarkStandIn reads a random block of 1 MiB in a stripe of the code 6+3: from its own node, and from a stand-in
// while one or three pieces are away. The CPU time is that of all nodes.
func BenchmarkStandIn(b *testing.B) {
	const size = 1 << 20
	var data [][]byte
	for i := range 6 {
		data = append(data, randomBytes(uint64(i), size))
	}
	bed := newStripeBedOf(b, data, 3, func() store.Dir { return store.Dir{Path: b.TempDir()} })
	path := pathOf(data[0])
	for _, away := range []int{0, 1, 3} {
		b.Run(strconv.Itoa(away)+"-away", func(b *testing.B) {
			for position := range away {
				bed.descriptor.Pieces[position].Sources = nil
			}
			bed.publish()
			client := newHostClient(bed.nodes[away].Addr())
			defer client.CloseIdleConnections()
			b.SetBytes(size)
			b.ReportAllocs()
			var used spent
			used.addRun(b, func() time.Duration {
				return fetchAll(b, client, b.N, "zstd", size, bed.meta.cluster.String(), func(int) string { return "http://" + client.Addr + path })
			})
			b.ReportMetric(used.cpu.Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}
