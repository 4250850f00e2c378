//go:build scenarios

package moving

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/protocol"
)

// files is the bucket of newBed.
const files = "files"

// bed has MinIO's folders, a cluster, and the move between them.
type bed struct {
	*testing.T
	ctx     context.Context
	cluster *ashlartest.Cluster
	client  *client.Client
	store   *miniofolder.Store
	move    *Move
	// saved is the cursor in the move's record.
	saved Position
}

// newBed moves a MinIO in FS mode, whose bucket has these objects.
func newBed(t *testing.T, names ...string) *bed {
	b := startBed(t, openDrive(t, names...))
	b.begin(files, client.BucketChange{})
	return b
}

func openDrive(t *testing.T, names ...string) *miniofolder.Store {
	drive := t.TempDir()
	contents := map[string]string{".minio.sys/format.json": `{"version":"1","format":"fs","id":"a","fs":{"version":"2"}}`}
	for _, name := range names {
		contents[files+"/"+name] = name
	}
	for path, content := range contents {
		path = filepath.Join(drive, path)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(content), 0o600))
	}
	store, err := miniofolder.Open(t.Context(), miniofolder.Config{Folders: []string{drive}})
	must(t, err)
	return store
}

func startBed(t *testing.T, store *miniofolder.Store) *bed {
	scanOften := func(c *embedded.Config) { c.Timing.TrashTick = 20 * time.Millisecond }
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1), scanOften)
	b := &bed{T: t, ctx: Context(t.Context()), cluster: cluster, client: cluster.Client(), store: store}
	b.restart()
	return b
}

func (b *bed) begin(bucket string, settings client.BucketChange) {
	b.Helper()
	b.must(errorOf(b.client.CreateBucket(b.ctx, bucket, settings)))
	b.must(b.move.Begin(b.ctx, bucket, 0))
}

// restart forgets all that is not in the log. The move has its own client, which a test may close.
func (b *bed) restart() {
	b.Helper()
	var err error
	b.move, err = Open(b.ctx, Config{Client: b.cluster.Open(client.Config{}), Store: b.store, Passed: b.saved})
	b.must(err)
}

func (b *bed) pass(bucket, name string) {
	b.Helper()
	b.saved = Position{bucket, name}
	b.must(b.move.Pass(b.ctx, b.saved))
}

// put stores an object as a client does.
func (b *bed) put(name string) {
	b.Helper()
	b.must(errorOf(b.client.Put(b.ctx, files, name, strings.NewReader("new"))))
}

func (b *bed) importVersion(ctx context.Context, v miniofolder.Version) error {
	m := client.Import{Modified: v.Modified}
	if v.ID != protocol.NullVersionID {
		m.VersionID = v.ID
	}
	return errorOf(b.client.Put(ctx, v.Bucket, v.Name, strings.NewReader("old"), client.Importing(m)))
}

func (b *bed) importName(ctx context.Context, name string) error {
	return b.importVersion(ctx, miniofolder.Version{Bucket: files, Name: name, Modified: time.Now()})
}

// copyName is a Copier.
func (b *bed) copyName(ctx context.Context, o miniofolder.Object) error {
	return b.move.Write(ctx, files, o.Name, func(ctx context.Context) error { return b.importName(ctx, o.Name) })
}

func (b *bed) refuseCopy(_ context.Context, o miniofolder.Object) error {
	b.Errorf("%s was copied", o.Name)
	return nil
}

func (b *bed) overwrite(name string) {
	b.Helper()
	b.must(b.move.BeginOverwrite(b.ctx, files, name))
	b.put(name)
	b.move.EndOverwrite(files, name)
}

// expectInMinIO checks which names reads and listings take from MinIO's files.
func (b *bed) expectInMinIO(want ...string) {
	b.Helper()
	view := b.move.View(files)
	defer view.Close()
	var listed, read []string
	for o, err := range b.store.ObjectsAfter(b.ctx, files, "", "") {
		b.must(err)
		if !view.IsAshlars(o.Name) {
			listed = append(listed, o.Name)
		}
		original, err := b.move.Find(b.ctx, files, o.Name)
		b.must(err)
		original.Release()
		if original != nil {
			read = append(read, o.Name)
		}
	}
	b.expect("names that are listed from MinIO", listed, want...)
	b.expect("names that are read from MinIO", read, want...)
}

// expectAlwaysInMinIO checks that before and after a restart.
func (b *bed) expectAlwaysInMinIO(want ...string) {
	b.Helper()
	b.expectInMinIO(want...)
	b.restart()
	b.expectInMinIO(want...)
}

func (b *bed) list(bucket, prefix string) (names []string) {
	b.Helper()
	for e, err := range b.client.List(b.ctx, bucket, client.WithPrefix(prefix)) {
		b.must(err)
		names = append(names, e.Name)
	}
	return names
}

func (b *bed) listMarks() []string { return b.list(protocol.GatewayBucket, markPrefix) }

// recordRequests returns a function that finds a text in what the move sends from now on.
func (b *bed) recordRequests() (findSent func(text string) int) {
	var sent wait.List[byte]
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: b.cluster.Endpoints()[0]})
			body, _ := io.ReadAll(r.In.Body) // The metaserver refuses a part of a body.
			sent.Add(body...)
			r.Out.Body = io.NopCloser(bytes.NewReader(body))
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) {}, // the client has gone
	})
	b.Cleanup(proxy.Close)
	c := b.cluster.Open(client.Config{Endpoints: []string{proxy.Listener.Addr().String()}})
	b.move.client, b.move.fence.client = c, c
	return func(text string) int { return bytes.Index(sent.Items(), []byte(text)) }
}

// canceled shows whether a call would wait: then it fails.
func (b *bed) canceled() context.Context {
	ctx, cancel := context.WithCancel(b.ctx)
	cancel()
	return ctx
}

func (b *bed) expect(what string, got []string, want ...string) {
	b.Helper()
	if !slices.Equal(got, want) {
		b.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func (b *bed) expectError(err error, kind protocol.Kind, text string) {
	b.Helper()
	if err == nil || protocol.KindOf(err) != kind || !strings.Contains(err.Error(), text) {
		b.Errorf("got %v, want %s with %q", err, kind, text)
	}
}

func (b *bed) must(err error) {
	b.Helper()
	must(b.T, err)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }
