//go:build scenarios

package exports_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/internal/s3/remote"
)

// medium is the target of a year's export.
type medium interface {
	list() []string
	// read returns nil for a missing file.
	read(file string) []byte
	// overwrite keeps the file's date if it can.
	overwrite(file string, data []byte)
	remove(file string)
	whileFull(freeBytes int, do func(canPrune bool))
	exportDuringOutage()
}

// disk is a folder on a file system of its own.
type disk struct {
	*year
	folder    string
	isMounted bool
}

func newDisk(y *year) medium {
	y.target = "usb/site"
	d := &disk{year: y, folder: filepath.Join(y.dir, y.target)}
	out, err := y.command("mkdir usb; mount -t tmpfs -o size=32m tmpfs usb").CombinedOutput()
	d.isMounted = err == nil
	if d.isMounted {
		y.Cleanup(func() { y.check(exec.Command("umount", filepath.Dir(d.folder)).Run()) })
	} else {
		y.Logf("the target is never full, because mounting needs root: %s", out)
	}
	y.check(os.Mkdir(d.folder, 0o700))
	return d
}

func (d *disk) list() (files []string) {
	d.check(fs.WalkDir(os.DirFS(d.folder), ".", func(file string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, file)
		}
		return err
	}))
	return files
}

func (d *disk) read(file string) []byte {
	data, err := os.ReadFile(filepath.Join(d.folder, file))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return must(data, err)
}

func (d *disk) overwrite(file string, data []byte) {
	file = filepath.Join(d.folder, file)
	date := must(os.Stat(file)).ModTime()
	d.check(os.WriteFile(file, data, 0o600))
	d.check(os.Chtimes(file, date, date))
}

func (d *disk) remove(file string) { d.check(os.Remove(filepath.Join(d.folder, file))) }

func (d *disk) whileFull(freeBytes int, do func(bool)) {
	if !d.isMounted {
		return
	}
	d.check(d.command(fmt.Sprintf("! cat /dev/zero >usb/other; truncate -s -%d usb/other", freeBytes)).Run())
	do(true)
	d.check(d.command("rm usb/other").Run())
}

// exportDuringOutage finds an empty folder, as at the mount point of an unplugged disk.
func (d *disk) exportDuringOutage() {
	d.check(d.command("mv usb/site usb/away; mkdir usb/site").Run())
	d.requireCode(d.ashlar(d.source, "export "+d.target+" "+nightlyFlags), 1)
	d.check(d.command("rmdir usb/site; mv usb/away usb/site").Run())
}

// lockedBucket is a bucket of MinIO with a default retention in compliance mode. Commands reach it through a proxy.
type lockedBucket struct {
	*year
	files remote.Writer
	mc    string
	// The proxy counts the requests. It drops those from outageBegin to before outageEnd, the first after forwarding it.
	requests, outageBegin, outageEnd atomic.Int64
}

func newLockedBucket(y *year) medium {
	endpoint := otherstores.StartMinIO(y.T)
	host := strings.TrimPrefix(endpoint, "http://")
	store := must(remote.New(remote.Config{Endpoint: endpoint, KeyID: otherstores.KeyID, Secret: otherstores.Secret, Region: "us-east-1"}))
	y.Cleanup(store.Close)
	b := &lockedBucket{year: y, files: remote.Writer{Store: store, Bucket: "vault"}, mc: otherstores.FindProgram(y.T, "mc")}
	y.env = append(y.env, "MC_HOST_other=http://"+otherstores.KeyID+":"+otherstores.Secret+"@"+host)
	y.run(b.mc + " mb --with-lock other/vault; " + b.mc + " retention set --default compliance 1y other/vault")
	forward := httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", host },
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := b.requests.Add(1)
		if n < b.outageBegin.Load() || n >= b.outageEnd.Load() {
			forward.ServeHTTP(w, r)
			return
		}
		if n == b.outageBegin.Load() {
			forward.ServeHTTP(httptest.NewRecorder(), r)
		}
		panic(http.ErrAbortHandler)
	}))
	y.Cleanup(proxy.Close)
	y.target = proxy.URL + "/vault --from-env"
	return b
}

func (b *lockedBucket) list() (files []string) {
	for v, err := range b.files.Store.Walk(b.Context(), b.files.Bucket, "") {
		files = append(files, must(v, err).Name)
	}
	return files
}

func (b *lockedBucket) read(file string) []byte {
	content, err := b.files.Store.OpenCurrent(b.Context(), b.files.Bucket, file)
	if errors.Is(err, remote.ErrGone) {
		return nil
	}
	b.check(err)
	defer content.Close()
	return must(io.ReadAll(content))
}

func (b *lockedBucket) overwrite(file string, data []byte) {
	b.check(b.files.Put(b.Context(), file, "", data))
}

func (b *lockedBucket) remove(file string) { b.check(b.files.Delete(b.Context(), file)) }

// whileFull sets a quota. Pruning cannot help, because locked versions keep their space.
func (b *lockedBucket) whileFull(freeBytes int, do func(bool)) {
	b.check(b.command(fmt.Sprintf("%s quota set other/vault --size %d", b.mc, freeBytes)).Run())
	do(false)
	b.check(b.command(b.mc + " quota clear other/vault").Run())
}

// exportDuringOutage has one run outlast an outage, and the next one give up.
func (b *lockedBucket) exportDuringOutage() {
	dropRequests := func(within, count int64) {
		b.changeBuckets(4)
		b.requests.Store(0)
		b.outageBegin.Store(2 + int64(b.rand.Float64()*float64(within))) // A store that has never responded is not waited for.
		b.outageEnd.Store(b.outageBegin.Load() + count)
	}
	dropRequests(50, 8)
	b.export(nightlyFlags + " --retry-for 1m")
	dropRequests(b.requests.Load(), math.MaxInt32)
	out := b.ashlar(b.source, "export "+b.target+" --retry-for 1s")
	b.outageEnd.Store(0)
	b.judgeExport(out, "")
	b.verify()
}
