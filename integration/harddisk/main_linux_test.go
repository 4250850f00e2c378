//go:build scenarios

package harddisk

import (
	"bytes"
	"net/http"
	"os"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/server"
)

// ashlar is the path of the binary.
var ashlar string

func TestMain(m *testing.M) {
	os.Exit(cluster.LongMain(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

// bed is `ashlar server` on emulated disks. It has the bucket docs, and its gateway has no cache.
type bed struct {
	*server.Machine
	t       *testing.T
	disks   []*Disk
	args    []string
	started server.Started
	gateway *s3test.Client
}

func startServer(t *testing.T, disks int, flags ...string) *bed {
	t.Helper()
	b := &bed{t: t, args: append([]string{"--buckets", "docs", "--cache", "0"}, flags...)}
	for range disks {
		d := New(t)
		b.disks, b.args = append(b.disks, d), append(b.args, d.Dir)
	}
	b.Machine = server.NewMachine(t, ashlar, nil)
	b.started = b.Start(b.args...)
	b.gateway = b.S3(b.started, b.started.Key())
	return b
}

// restartCold starts the server again with nothing of its disks in memory.
func (b *bed) restartCold() {
	b.t.Helper()
	b.Stop()
	for _, d := range b.disks {
		d.Remount()
	}
	b.Start(b.args...)
}

// request sends an S3 request for an object of docs, which must succeed, and returns the body of the response.
func (b *bed) request(method, name string, body []byte) []byte {
	b.t.Helper()
	response, err := b.gateway.Do(b.t.Context(), s3test.Request{Method: method, Path: "/docs/" + name, Body: body})
	if must(b.t, err); response.Status != http.StatusOK {
		b.t.Fatalf("%s %s: %d %s", method, name, response.Status, response.Body)
	}
	return response.Body
}

func randomBytes(t *testing.T, size int) []byte {
	random, content := chance.New(t), make([]byte, 0, size+8)
	for len(content) < size {
		content = native.AppendUint64(content, random.Uint64())
	}
	return content[:size]
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestGetReadsOneCopy also shows that the disks keep what was written, and count what reaches them.
func TestGetReadsOneCopy(t *testing.T) {
	const size = 32 << 20
	b, content := startServer(t, 3), randomBytes(t, size)
	b.Run("scrub", "pause")
	b.request(http.MethodPut, "large", content)
	countRead := func() (sum int64) {
		for _, d := range b.disks {
			sum += d.Counts().ReadBytes
		}
		return sum
	}
	b.restartCold()
	for range 2 {
		before := countRead()
		if !bytes.Equal(b.request(http.MethodGet, "large", nil), content) {
			t.Fatal("the object has changed")
		}
		// On a busy machine, some reads are hedged.
		if read := countRead() - before; read < size*9/10 || read > size*5/2 {
			t.Errorf("the disks have read %d bytes for %d", read, size)
		}
		for _, d := range b.disks {
			d.DropContent()
		}
	}
}
