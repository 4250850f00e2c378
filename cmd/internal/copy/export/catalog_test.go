package export

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/protocol"
)

// examples returns a manifest, and a line each of a catalog, a run and a journal, with all fields set.
func examples(format int) [][]byte {
	date, version := time.UnixMilli(1700000000123).UTC(), protocol.Version{Generation: 1, Counter: 42}
	r := &Reader{manifest: manifest{ID: "00112233", Cluster: "aabb", PortableNames: true, Recipients: []string{"age1"}}}
	e := Entry{
		Bucket: "photos", Name: "a&b/é", From: 1, Until: 3, VersionID: "v1.42", LogVersion: version, Latest: true, Modified: date, Size: 1,
		ETag: "etag", Digest: protocol.HashOf([]byte("x")), ContentType: "text/plain", Metadata: map[string]string{"k": "v"},
		Tags: client.Tags{"t": "u"}, ACL: client.ACL{{Grantee: "bob", Permission: protocol.PermissionRead}}, Owner: "alice",
		Lock: client.Lock{Mode: client.Compliance, Until: date, LegalHold: true}, PartTable: []byte{1},
		Stored: Stored{Path: "photos/a&b/é", SHA256: checksum([]byte("x")), Unreadable: "why", Lost: true},
	}
	e.File = r.fileOf(e)
	ref := r.refTo(runsFolder, nil)
	r.manifest.Runs = runList{{
		Number: 1, Time: date, Finished: date, ElapsedMs: 5, LogVersion: version, EncryptionRequired: true, Problems: 1, Buckets: ref, Identities: &ref,
		Chosen: []string{"photos"},
	}}
	r.manifest.Catalogs = map[string]catalog{"photos": {Run: 1, Time: date, Pages: []page{{Ref: r.refTo(catalogFolder+"/photos", nil), Last: e.Name}}}}
	marker := Entry{Bucket: "photos", Name: "b", From: 1, VersionID: "null", LogVersion: version, DeleteMarker: true, Modified: date}
	bucket := Bucket{Name: "photos", Run: 1, At: version, Time: date, Versions: 2, Bytes: 1, Incomplete: 1, Inexact: true, Settings: []byte(`{}`)}
	if format == treeFormat {
		current := e
		current.From, current.Until = 3, 0
		root := page{Ref: r.refTo(indexFolder+"/photos", nil), Last: marker.Name, Height: 1}
		for _, e := range []Entry{e, current, marker} {
			root.Summary.add(r.summarize(e))
		}
		r.manifest.Catalogs["photos"] = catalog{Run: 3, Time: date, Pages: []page{root}, Verified: "a", Incremental: 2}
		r.manifest.KeepMs, r.manifest.ContinuedAt, bucket.Objects = new(int64(1000)), 2, 1
		run := &r.manifest.Runs[0]
		run.Unreached, run.Expired, run.Retains = "videos", true, []string{"photos"}
	}
	lines := bytes.NewBuffer(wrapManifest(format, must(json.Marshal(r.manifest))))
	r.encrypted = true
	for _, v := range []any{e, marker, bucket, recordOf(e), r.fileOf(e)} {
		check(appendLine(lines, v))
	}
	return slices.Collect(bytes.Lines(lines.Bytes()))
}

func TestGoldenBytes(t *testing.T) {
	for _, format := range []int{flatFormat, treeFormat} {
		if got := slices.Concat(examples(format)...); !bytes.Equal(got, must(os.ReadFile(fmt.Sprintf("testdata/format%d.jsonl", format)))) {
			t.Errorf("format %d has changed, and needs a new number:\n%s", format, got)
		}
	}
}

func TestEveryBitOfTheManifestIsChecked(t *testing.T) {
	data := examples(treeFormat)[0]
	must(parseManifest(data))
	for bit := range 8 * len(data) {
		data[bit/8] ^= 1 << (bit % 8)
		if _, err := parseManifest(data); err == nil {
			t.Fatalf("accepted %s", data)
		}
		data[bit/8] ^= 1 << (bit % 8)
	}
	if _, err := parseManifest([]byte(`{"format":3,"sha256":[]}`)); !errors.Is(err, errNewerFormat) {
		t.Errorf("a newer format: %v", err)
	}
}

func TestPages(t *testing.T) {
	folder := must(target.OpenFolder(t.TempDir()))
	defer folder.Close()
	w := &writer{Reader: newReader(folder, nil)}
	var pages []Ref
	out := catalogWriter{size: treePages, summarize: w.summarize, check: catalogChecker("photos"), store: func(_ int, data []byte) (Ref, error) {
		ref := w.refTo(catalogFolder, data)
		pages = append(pages, ref)
		return ref, w.putMetadata(t.Context(), ref.File, data, false)
	}}
	for i := range 5000 {
		check(out.add(Entry{Bucket: "photos", Name: fmt.Sprintf("%04d", i), From: 1, DeleteMarker: true}))
	}
	c := catalog{Pages: must(out.finish())}
	if !c.isTree() || c.Pages[0].Height != 2 || c.total().Versions != 5000 {
		t.Fatalf("the root is %+v", c.Pages)
	}
	w.manifest.Catalogs = map[string]catalog{"photos": c}
	check(folder.Remove(t.Context(), pages[1].File))
	for prefix, want := range map[string]string{"": "1 4999", "0063": "0 0063", "0064": "1 ", "3": "0 3999"} {
		failures, last := 0, ""
		for e, err := range w.Versions(t.Context(), Run{Number: 1}, "photos", prefix) {
			if last = e.Name; err != nil {
				failures++
			}
		}
		if got := fmt.Sprint(failures, " ", last); got != want {
			t.Errorf("prefix %q: the errors and the last name are %s, want %s", prefix, got, want)
		}
	}
}

func FuzzCatalog(f *testing.F) {
	lines := examples(treeFormat)
	var file manifestFile
	check(json.Unmarshal(lines[0], &file))
	for _, seed := range append(lines, file.Export, slices.Concat(lines[1:3]...), bytes.ReplaceAll(lines[1], []byte("a&b"), []byte("../.."))) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var paths []string
		for e, err := range parseLines(data, catalogChecker("photos")) {
			var line bytes.Buffer
			if err != nil {
				break
			}
			if paths = append(paths, e.Path, e.File); appendLine(&line, e) != nil {
				continue // Go parses some time zones that it does not print.
			}
			for again, err := range parseLines(line.Bytes(), catalogChecker("photos")) {
				if err != nil || again.key() != e.key() || again.Stored != e.Stored {
					t.Fatalf("%s does not parse to the same entry: %v", &line, err)
				}
			}
		}
		for p, err := range parseLines(data, page.check) {
			if err == nil {
				paths = append(paths, p.File)
			}
		}
		for r, err := range parseLines(data, record.check) {
			if err == nil {
				paths = append(paths, r.Path)
			}
		}
		for _, text := range [][]byte{data, wrapManifest(treeFormat, data)} {
			if m, err := parseManifest(text); err == nil {
				for file := range m.files() {
					paths = append(paths, file)
				}
			}
		}
		if slices.ContainsFunc(paths, func(p string) bool { return p != "" && !filepath.IsLocal(p) }) {
			t.Fatalf("one of %q leaves the target", paths)
		}
	})
}
